//! Texts as people and templates write them: each is either understood, or a fault with
//! its place.

use crate::config::{Config, Sources, load, map};

const PLAIN: &str = "pools:\n  - name: lan\n    addresses:\n      - 10.0.0.0/30\n";

fn read(text: &str) -> String {
    match Config::from_yaml(text) {
        Ok(config) => {
            let pools = config.pools.iter().map(|pool| {
                let ranges: Vec<_> = pool.ranges.iter().map(ToString::to_string).collect();
                format!("{}={}", pool.name, ranges.join("+"))
            });
            pools.collect::<Vec<_>>().join(" ")
        }
        Err(faults) => format!("fault: {faults}"),
    }
}

fn warnings(text: &str) -> Vec<String> {
    let text = Some(text.to_owned());
    let objects = Vec::new();
    let loaded = load(&Sources { text, objects }).unwrap();
    loaded.warnings.iter().map(ToString::to_string).collect()
}

#[test]
fn line_ends_document_marks_and_a_byte_order_mark_change_nothing() {
    for text in [
        PLAIN.replace('\n', "\r\n"),
        format!("---\n{PLAIN}"),
        format!("---\r\n{}...\r\n", PLAIN.replace('\n', "\r\n")),
        format!("\u{feff}{PLAIN}"),
        format!("# a comment\n\n{PLAIN}\n\n"),
        format!("{PLAIN}---\n"),
        PLAIN.trim_end().to_owned(),
    ] {
        assert_eq!(read(&text), "lan=10.0.0.0/30", "{text:?}");
    }
}

#[test]
fn anchors_and_merges_are_resolved() {
    let text = "pools:\n  - &a {name: a, addresses: &here [10.0.0.0/30]}\n  - {name: b, addresses: [10.0.1.0/30]}\nl2Advertisements:\n  - name: x\n    nodeSelectors: &nodes [{matchLabels: {lan: a}}]\n  - name: y\n    nodeSelectors: *nodes\n";
    assert_eq!(read(text), "a=10.0.0.0/30 b=10.0.1.0/30");
    let merged = "pools:\n  - &a {name: a, addresses: [10.0.0.0/30], autoAssign: false}\n  - {<<: *a, name: b, addresses: [10.0.1.0/30]}\n";
    assert_eq!(read(merged), "a=10.0.0.0/30 b=10.0.1.0/30");
}

#[test]
fn a_second_document_is_a_fault_and_never_ignored() {
    let text = format!("{PLAIN}---\npools: []\n");
    assert_eq!(
        read(&text),
        "fault: line 6: a second YAML document begins; write all sections in one"
    );
}

#[test]
fn a_tab_as_indentation_is_a_fault_with_its_line() {
    let text = "pools:\n\t- name: lan\n\t  addresses: [10.0.0.0/30]\n";
    assert_eq!(
        read(text),
        "fault: invalid YAML: tabs disallowed within this context (block indentation) at line 2, column 2"
    );
}

#[test]
fn items_that_a_template_left_empty_are_faults_with_their_paths() {
    let cases = [
        (
            "pools: [{name: a, addresses: ['', 10.0.0.0/30]}]",
            "pools[0].addresses[0]: \"\" is not an IP address",
        ),
        (
            "pools: [{name: a, addresses: [null, 10.0.0.0/30]}]",
            "pools[0].addresses[0]: expected a string, found nothing",
        ),
        (
            "pools:\n  -\n  - {name: a, addresses: [10.0.0.0/30]}\n",
            "pools[0]: expected a mapping, found nothing",
        ),
        (
            "pools:\n  - name: a\n    addresses:\n    - - 10.0.0.0/30\n",
            "pools[0].addresses[0]: expected a string, found a list",
        ),
        (
            "pools: [{name: a, addresses: [' - ']}]",
            "pools[0].addresses[0]: \"\" is not an IP address",
        ),
    ];
    for (text, expected) in cases {
        assert_eq!(read(text), format!("fault: {expected}"), "{text}");
    }
}

#[test]
fn blanks_around_addresses_are_ignored() {
    let text = "pools: [{name: a, addresses: ['  10.0.0.0/30 ', '10.0.1.0 -  10.0.1.3 ', ' fd77:: / 126 ']}]";
    assert_eq!(read(text), "a=10.0.0.0/30+10.0.1.0/30+fd77::/126");
}

#[test]
fn a_prefix_that_does_not_begin_where_it_says_is_explained() {
    let text = "pools: [{name: a, addresses: [10.77.0.245/28, 10.0.0.0/24, 10.0.1.1-10.0.1.2, fd77::5/64]}]";
    assert_eq!(
        warnings(text),
        [
            "pools[0].addresses[0]: \"10.77.0.245/28\" means 10.77.0.240-10.77.0.255; it does not begin at the address before the slash",
            "pools[0].addresses[3]: \"fd77::5/64\" means fd77::-fd77::ffff:ffff:ffff:ffff; it does not begin at the address before the slash",
        ]
    );
}

#[test]
fn pasted_look_alikes_give_the_result_of_the_clean_text() {
    for text in [
        PLAIN.replace(' ', "\u{a0}"),
        PLAIN.replace('-', "–"),
        PLAIN.replace(':', "\u{ff1a}"),
        PLAIN.replace("name", "\u{200b}name"),
        PLAIN.replace("10.0.0.0/30", "“10.0.0.0 – 10.0.0.3”"),
        format!("# Büro – “LAN”\n{PLAIN}"),
    ] {
        assert_eq!(read(&text), "lan=10.0.0.0/30", "{text:?}");
        assert_eq!(warnings(&text), [""; 0], "{text:?}");
    }
}

#[test]
fn a_look_alike_in_a_valid_name_stays_with_a_warning() {
    let text = PLAIN.replace("lan", "“lan”");
    assert_eq!(read(&text), "“lan”=10.0.0.0/30");
    assert!(warnings(&text)[0].ends_with("U+201C in line 2"));
}

#[test]
fn misplaced_text_is_one_fault_with_the_fix() {
    let pool =
        "apiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nspec: {addresses: [10.0.0.0/30]}\n";
    for (text, advice) in [
        (pool, "kubectl apply -f"),
        (
            &format!("{pool}---\nkind: L2Advertisement\n"),
            "kubectl apply -f",
        ),
        (
            "kind: ConfigMap\ndata: {config.yaml: 'pools: []'}",
            "kind \"ConfigMap\"",
        ),
        (
            "configInline: {address-pools: []}",
            "below \"configInline\"",
        ),
        ("config.yaml: |\n  pools: []", "below \"config.yaml\""),
        (
            "- {name: a, addresses: [10.0.0.0/30]}",
            "lacks the list `pools`",
        ),
        ("10.0.0.0/30", "lacks the list `pools`"),
        ("PK\u{3}\u{4}\0\0", "plain text in UTF-8"),
    ] {
        let fault = super::fault(text);
        assert!(fault.contains(advice), "{text}: {fault}");
    }
}

#[test]
fn yaml_1_1_booleans_count_only_where_a_boolean_belongs() {
    for (words, expected) in [("n no No OFF", false), ("Y yes on On", true)] {
        for word in words.split(' ') {
            let pool = format!("name: {word}, addresses: [10.0.0.0/30]");
            for text in [
                format!("address-pools: [{{{pool}, protocol: layer2, auto-assign: {word}}}]"),
                format!("pools: [{{{pool}, autoAssign: {word}}}]"),
            ] {
                let pool = &Config::from_yaml(&text).unwrap().pools[0];
                assert_eq!((&*pool.name, pool.auto_assign), (word, expected));
            }
        }
    }
}

#[test]
fn the_text_suggested_for_kube_vips_keys_is_valid() {
    let data = [
        ("range-global", "10.0.0.2-10.0.0.7,fd77::2-fd77::7"),
        ("cidr-shop", "10.0.1.0/29"),
    ];
    let advice = map::text(data.map(|(key, value)| (key.into(), value.into())).into()).unwrap_err();
    let data = serde_saphyr::from_str(advice.split('`').nth(1).unwrap()).unwrap();
    let text = map::text(data).unwrap();
    assert_eq!(
        read(&text),
        "cidr-shop=10.0.1.0/29 range-global=10.0.0.2-10.0.0.7+fd77::2-fd77::7"
    );
    assert!(text.contains("namespaces: [\"shop\"]"), "{text}");
}
