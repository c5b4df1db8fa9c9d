//! Gives the API server's address a pool and an advertisement, so that one flag is enough. Pure.

use ferrolb_core::config::{
    Config, Faults, L2Advertisement, Pool, PoolSelection, ServiceAllocation, write,
};
use ferrolb_core::key::ObjectKey;
use ferrolb_core::names::API_SERVICE;
use ferrolb_core::range::IpRange;

use super::Namespaces;
use crate::reconcile::ApiAddress;

/// `--api-address`, with the configuration that is in force until the user provides one.
#[must_use]
pub fn api_address(namespaces: &Namespaces) -> Option<ApiAddress> {
    let ip = namespaces.api_address?;
    let mut alone = Config::default();
    add(&mut alone, namespaces).ok()?;
    let service = ObjectKey::new(namespaces.own.as_str(), API_SERVICE);
    Some(ApiAddress { ip, service, alone })
}

/// Changes nothing if a pool contains the address already.
///
/// # Errors
/// When the speakers would refuse the result, for example because the name is taken.
pub(super) fn add(config: &mut Config, namespaces: &Namespaces) -> Result<(), Faults> {
    let Some(ip) = namespaces
        .api_address
        .filter(|ip| config.pool_of(*ip).is_none())
    else {
        return Ok(());
    };
    config.pools.push(Pool {
        name: API_SERVICE.to_owned(),
        ranges: vec![IpRange::single(ip)],
        auto_assign: false,
        service_allocation: Some(ServiceAllocation {
            namespaces: [namespaces.own.clone()].into(),
            ..ServiceAllocation::default()
        }),
        ..Pool::default()
    });
    config.l2_advertisements.push(L2Advertisement {
        name: API_SERVICE.to_owned(),
        pools: PoolSelection {
            names: [API_SERVICE.to_owned()].into(),
            selectors: Vec::new(),
        },
        ..L2Advertisement::default()
    });
    let refused = |cause: String| {
        Faults::whole(format!(
            "cannot add the pool and the advertisement {API_SERVICE} for --api-address={ip}: {cause}"
        ))
    };
    let text = write(config).map_err(|error| refused(error.to_string()))?;
    let read = Config::from_accepted(&text);
    read.map(drop).map_err(|faults| refused(faults.to_string()))
}

#[cfg(test)]
mod tests {
    use ferrolb_core::config::Protocols;

    use super::*;

    fn with_address(text: &str) -> Result<Config, Faults> {
        let namespaces = Namespaces {
            api_address: "192.0.2.99".parse().ok(),
            ..Namespaces::new("lb".to_owned(), None)
        };
        let mut config = Config::from_yaml(text).unwrap();
        add(&mut config, &namespaces).map(|()| config)
    }

    #[test]
    fn the_address_is_announced_whatever_the_advertisements_select() {
        let config = with_address(
            "pools: [{name: lan, addresses: [192.0.2.0/28]}]\n\
             l2Advertisements: [{name: lan, ipAddressPools: [lan]}]",
        );
        let (config, ip) = (config.unwrap(), "192.0.2.99".parse().unwrap());
        assert_eq!(config.protocols(ip, &[].into()), Protocols::Layer2);
        assert!(!config.pool_of(ip).unwrap().auto_assign);
    }

    #[test]
    fn a_pool_that_has_the_address_stays_as_it_is() {
        let text = "pools: [{name: lan, addresses: [192.0.2.0/24]}]";
        assert_eq!(with_address(text), Config::from_yaml(text));
    }

    #[test]
    fn a_taken_name_is_an_error() {
        let faults = with_address("pools: [{name: ferrolb-api, addresses: [192.0.2.0/28]}]");
        let message = faults.unwrap_err().to_string();
        assert!(message.contains("--api-address=192.0.2.99"), "{message}");
    }
}
