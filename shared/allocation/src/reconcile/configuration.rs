//! The active configuration, and the last rejected configuration. Pure.

use std::net::IpAddr;

use ferrolb_core::config::Config;
use ferrolb_core::key::ObjectKey;
use ferrolb_core::names::{CONFIG_MAP, CONTROLLER};

use super::action::{ConfigState, InvalidConfig};

/// The most faults that a Service without an address names.
const MAX_FAULTS: usize = 3;

/// The configuration of this process.
#[derive(Debug, Default)]
pub(super) struct Configuration {
    /// The last valid one; stays active while a later one is invalid.
    active: Option<Config>,
    /// Why no configuration is active; empty before the first list.
    missing: String,
    /// The invalid configuration that was reported last.
    reported: Option<InvalidConfig>,
    api: Option<ApiAddress>,
}

#[derive(Debug)]
pub struct ApiAddress {
    pub ip: IpAddr,
    /// The Service that requests the address.
    pub service: ObjectKey,
    /// Serves that Service, and no other, while the user has no configuration.
    pub alone: Config,
}

/// What a new state of the configuration changes.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Applied {
    /// Whether another configuration is active now.
    pub(super) is_new: bool,
    /// An invalid configuration to report.
    pub(super) rejected: Option<InvalidConfig>,
}

impl Configuration {
    pub(super) fn new(api: Option<ApiAddress>) -> Self {
        Self {
            api,
            ..Self::default()
        }
    }

    pub(super) fn active(&self) -> Option<&Config> {
        let alone = self.api.as_ref().map(|api| &api.alone);
        self.active.as_ref().or(alone)
    }

    /// Whether the user has provided a valid configuration.
    pub(super) fn is_provided(&self) -> bool {
        self.active.is_some()
    }

    pub(super) fn api_address(&self) -> Option<IpAddr> {
        self.api.as_ref().map(|api| api.ip)
    }

    /// Why there is no configuration for this Service; `None` if there is one.
    pub(super) fn missing(&self, service: &ObjectKey) -> Option<&str> {
        let is_api = self.api.as_ref().is_some_and(|api| api.service == *service);
        (!self.is_provided() && !is_api).then_some(&*self.missing)
    }

    /// Stores a state. Only a leader reports. A follower records no report, and so reports when it
    /// becomes the leader.
    pub(super) fn apply(&mut self, state: ConfigState, leads: bool) -> Applied {
        self.missing = match &state {
            ConfigState::Invalid(invalid) => {
                let faults = invalid
                    .faults
                    .iter()
                    .take(MAX_FAULTS)
                    .map(ToString::to_string);
                let faults = faults.collect::<Vec<_>>().join("; ");
                format!("the configuration is invalid; correct it: {faults}")
            }
            ConfigState::Unread(why) => why.clone(),
            ConfigState::Valid(_) | ConfigState::Absent(_) => {
                format!(
                    "there is no configuration; create an IPAddressPool, or ConfigMap {CONFIG_MAP}, in the namespace of {CONTROLLER}. MetalLB's old ConfigMap is read only with --metallb-namespace (docs/migrate.md)"
                )
            }
        };
        let (config, invalid) = match state {
            ConfigState::Valid(config) => (Some(config), None),
            ConfigState::Invalid(invalid) => (invalid.in_force.clone(), Some(invalid)),
            ConfigState::Absent(accepted) => (accepted, None),
            ConfigState::Unread(_) => (None, None),
        };
        let is_new = config.is_some() && config != self.active;
        if is_new {
            self.active = config;
        }
        // Report each invalid configuration once.
        let invalid = invalid.filter(|_| leads);
        let rejected = invalid.clone().filter(|_| self.reported != invalid);
        self.reported = invalid;
        Applied { is_new, rejected }
    }
}

#[cfg(test)]
mod tests {
    use ferrolb_core::config::Config;

    use super::{Applied, Configuration};
    use crate::reconcile::{ConfigState, InvalidConfig};
    use crate::tests::config;

    fn invalid() -> InvalidConfig {
        InvalidConfig {
            uid: "uid".to_owned(),
            faults: Config::from_yaml("pools: 7").unwrap_err(),
            in_force: None,
        }
    }

    #[test]
    fn an_invalid_configuration_is_reported_once_by_a_leader_and_changes_nothing() {
        let mut configuration = Configuration::default();
        let lan = config("[{name: lan, addresses: [10.0.0.1/32]}]");
        let applied = configuration.apply(ConfigState::Valid(lan.clone()), false);
        assert!(applied.is_new);
        let mut apply = |leads| configuration.apply(ConfigState::Invalid(invalid()), leads);
        let silent = Applied {
            is_new: false,
            rejected: None,
        };
        assert_eq!(apply(false), silent);
        assert_eq!(apply(true).rejected, Some(invalid()));
        assert_eq!(apply(true), silent);
        assert_eq!(configuration.active(), Some(&lan));
    }
}
