//! The gateways of a pool.

use std::net::IpAddr;

use serde_json::json;

use crate::config::{Config, Kind, Object, Sources, load, write};

fn with_gateways(gateways: &str) -> Result<Config, String> {
    let text = format!(
        "pools:\n- {{name: vlan, addresses: [10.0.20.240/28, 'fd20::f0/124'], gateways: {gateways}}}\n\
         - {{name: lan, addresses: [10.0.0.240/28]}}"
    );
    Config::from_yaml(&text).map_err(|faults| faults.to_string())
}

fn annotated(value: &str) -> Result<Config, String> {
    let pool = Object {
        kind: Kind::IpAddressPool,
        name: "vlan".to_owned(),
        labels: [].into(),
        gateways: json!(value),
        spec: json!({"addresses": ["10.0.20.240/28"]}),
    };
    let sources = Sources {
        text: None,
        objects: vec![pool],
    };
    let loaded = load(&sources).map_err(|faults| faults.to_string())?;
    Ok(loaded.config)
}

#[test]
fn a_list_a_text_and_an_annotation_name_the_gateways() {
    let both: [IpAddr; 2] = ["10.0.20.1", "fe80::1"].map(|ip| ip.parse().unwrap());
    for text in ["[10.0.20.1, 'fe80::1']", "'10.0.20.1, fe80::1'"] {
        let config = with_gateways(text).unwrap();
        assert_eq!(config.pools[0].gateways, both);
        assert_eq!(Config::from_accepted(&write(&config).unwrap()), Ok(config));
    }
    assert_eq!(
        annotated("10.0.20.1\n").unwrap().pools[0].gateways,
        [both[0]]
    );
    assert!(!write(&annotated("").unwrap()).unwrap().contains("gateways"));
}

#[test]
fn a_mistake_is_named_with_its_field_value_and_fix() {
    for (gateways, fault) in [
        (
            "[10.0.20.1/24]",
            r#"[0]: "10.0.20.1/24" is not an IP address"#,
        ),
        (
            "[10.0.20.1, 10.0.20.2]",
            "[1]: 10.0.20.2 is a second IPv4 gateway",
        ),
        ("[10.0.20.241]", r#"[0]: 10.0.20.241 is inside pool "vlan""#),
        ("[10.0.0.241]", r#"[0]: 10.0.0.241 is inside pool "lan""#),
        ("[0.0.0.0]", "[0]: 0.0.0.0 is an unspecified address"),
    ] {
        let shown = with_gateways(gateways).unwrap_err();
        assert!(
            shown.starts_with(&format!("pools[0].gateways{fault}")),
            "{shown}"
        );
    }
    assert_eq!(
        annotated("fd20::1").unwrap_err(),
        "IPAddressPool/vlan metadata.annotations.ferrolb.io/gateways: fd20::1 is an IPv6 gateway, but the pool has no \
         IPv6 address; name a gateway of the pool's family"
    );
}

#[test]
fn the_pools_with_gateways_have_at_most_256_ranges() {
    let read = |count: u16| {
        let ranges = Vec::from_iter((0..count).map(|n| format!("fd20::1:{n:x}/128")));
        let pool = json!({"name": "vlan", "addresses": ranges, "gateways": ["fd20::1"]});
        Config::from_yaml(&json!({"pools": [pool]}).to_string())
    };
    assert!(read(256).is_ok());
    assert!(read(257).unwrap_err().to_string().contains("257 ranges"));
}

#[test]
fn the_remains_of_a_deleted_pool_stay_readable() {
    let mut config = with_gateways("[10.0.20.1]").unwrap();
    config.pools[0].ranges.remove(0);
    assert_eq!(Config::from_accepted(&write(&config).unwrap()), Ok(config));
}
