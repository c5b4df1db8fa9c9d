# Examples for the alerts in rules.yaml, in the form of `promtool test rules`: a healthy
# cluster, in which none fires, and for each alert a situation in which it does.
rule_files: [rules.yaml]
evaluation_interval: 1m
tests:
  - name: a healthy cluster, with a failover, a Service without endpoints and a pool of one address
    interval: 1m
    input_series:
      - {series: 'ferrolb_speaker_owned_ips{pod="a"}', values: 2x1500}
      - {series: 'ferrolb_speaker_owned_ips{pod="b"}', values: 1x1500}
      - {series: 'ferrolb_speaker_desired_ips{pod="a"}', values: 4x1500}
      - {series: 'ferrolb_speaker_desired_ips{pod="b"}', values: 4x1500}
      - {series: 'ferrolb_speaker_unannounced_ips{pod="a",reason="no_endpoint"}', values: 1x1500}
      - {series: 'ferrolb_speaker_unannounced_ips{pod="a",reason="no_link"}', values: 0x1500}
      - {series: 'ferrolb_speaker_gossip_members{pod="a"}', values: 2x1500}
      - {series: 'ferrolb_speaker_gossip_members{pod="b"}', values: 2x1500}
      - {series: 'ferrolb_speaker_gossip_datagrams_dropped_total{pod="a",reason="forged"}', values: 0x1500}
      - {series: 'ferrolb_speaker_gossip_datagrams_dropped_total{pod="a",reason="malformed"}', values: 0+1x1500}
      - {series: 'ferrolb_speaker_conflicts_total{pod="a"}', values: 0x1500}
      - {series: 'ferrolb_speaker_mute_seconds_total{pod="a"}', values: 1x1500}
      - {series: 'ferrolb_speaker_stalls_total{pod="a"}', values: 2x1500}
      - {series: 'ferrolb_speaker_takeovers_total{pod="a",cause="failover"}', values: 0x10 4x1490}
      - {series: 'ferrolb_speaker_ignored_objects{pod="a",watch="services"}', values: 0x1500}
      - {series: 'ferrolb_controller_leader{pod="c"}', values: 1x1500}
      - {series: 'ferrolb_controller_leader{pod="d"}', values: 0x1500}
      - {series: 'ferrolb_controller_config_faults{pod="c"}', values: 0x1500}
      - {series: 'ferrolb_controller_config_loaded{pod="c"}', values: 1x1500}
      - {series: 'ferrolb_controller_services_refused{pod="c",reason="UnknownPool"}', values: 0x1500}
      - {series: 'ferrolb_controller_pool_addresses{pod="c",pool="lan",family="IPv4"}', values: 20x1500}
      - {series: 'ferrolb_controller_pool_addresses_free{pod="c",pool="lan",family="IPv4"}', values: 10x1500}
      - {series: 'ferrolb_controller_pool_addresses{pod="c",pool="single",family="IPv4"}', values: 1x1500}
      - {series: 'ferrolb_controller_pool_addresses_free{pod="c",pool="single",family="IPv4"}', values: 0x1500}
      - {series: 'ferrolb_controller_status_writes_total{pod="c",result="failed"}', values: 0x1500}
      - {series: 'ferrolb_controller_status_writes_total{pod="c",result="done"}', values: 0+1x1500}
      - {series: 'ferrolb_build_info{pod="a",version="0.1.0",commit="abc"}', values: 1x1500}
      - {series: 'ferrolb_build_info{pod="c",version="0.1.0",commit="abc"}', values: 1x1500}
      - {series: 'kube_daemonset_status_number_unavailable{namespace="ferrolb-system",daemonset="ferrolb-speaker"}', values: 0x1500}
      - {series: 'kube_daemonset_status_number_unavailable{namespace="demo",daemonset="other"}', values: 3x1500}
    alert_rule_test:
      - {eval_time: 25h, alertname: FerrolbTwoOwners}
      - {eval_time: 25h, alertname: FerrolbAddressWithoutOwner}
      - {eval_time: 25h, alertname: FerrolbAddressNotAnnounced}
      - {eval_time: 25h, alertname: FerrolbServiceDown}
      - {eval_time: 25h, alertname: FerrolbNodeFailed}
      - {eval_time: 25h, alertname: FerrolbNoActiveController}
      - {eval_time: 25h, alertname: FerrolbSpeakerNotReady}
      - {eval_time: 25h, alertname: FerrolbMembersMissing}
      - {eval_time: 25h, alertname: FerrolbGossipRejected}
      - {eval_time: 25h, alertname: FerrolbConfigurationRefused}
      - {eval_time: 25h, alertname: FerrolbNoConfiguration}
      - {eval_time: 25h, alertname: FerrolbServiceWithoutAddress}
      - {eval_time: 25h, alertname: FerrolbPoolNearlyFull}
      - {eval_time: 25h, alertname: FerrolbPoolFullSoon}
      - {eval_time: 25h, alertname: FerrolbAddressConflict}
      - {eval_time: 25h, alertname: FerrolbSpeakerStalls}
      - {eval_time: 25h, alertname: FerrolbOwnersFlap}
      - {eval_time: 25h, alertname: FerrolbWritesFail}
      - {eval_time: 25h, alertname: FerrolbObjectsIgnored}
      - {eval_time: 25h, alertname: FerrolbVersionsDiffer}

  - name: FerrolbTwoOwners
    interval: 1m
    input_series:
      - {series: 'ferrolb_speaker_owned_ips{pod="a"}', values: 3x30}
      - {series: 'ferrolb_speaker_owned_ips{pod="b"}', values: 1x30}
      - {series: 'ferrolb_speaker_desired_ips{pod="a"}', values: 3x30}
    alert_rule_test:
      - eval_time: 5m
        alertname: FerrolbTwoOwners
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "Two nodes announce the same address"
              runbook: docs/operate.md#ferrolbtwoowners

  - name: FerrolbAddressWithoutOwner
    interval: 1m
    input_series:
      - {series: 'ferrolb_speaker_owned_ips{pod="a"}', values: 1x30}
      - {series: 'ferrolb_speaker_desired_ips{pod="a"}', values: 3x30}
      - {series: 'ferrolb_speaker_unannounced_ips{pod="a",reason="no_link"}', values: 1x30}
    alert_rule_test:
      - eval_time: 10m
        alertname: FerrolbAddressWithoutOwner
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "An address has an eligible node but no owner"
              runbook: docs/operate.md#ferrolbaddresswithoutowner

  - name: FerrolbAddressWithoutOwner, but not while the speaker b is restarted, for as long as that may take
    interval: 1m
    input_series:
      - {series: 'ferrolb_speaker_owned_ips{pod="a"}', values: 2x30}
      - {series: 'ferrolb_speaker_owned_ips{pod="b"}', values: 1x5 stale _x4 1x19}
      - {series: 'ferrolb_speaker_desired_ips{pod="a"}', values: 3x30}
      - {series: 'ferrolb_speaker_unannounced_ips{pod="a",reason="no_link"}', values: 0x30}
    alert_rule_test:
      - {eval_time: 10m, alertname: FerrolbAddressWithoutOwner}

  - name: FerrolbAddressNotAnnounced
    interval: 1m
    input_series:
      - {series: 'ferrolb_speaker_unannounced_ips{pod="a",reason="no_link"}', values: 2x30}
    alert_rule_test:
      - eval_time: 5m
        alertname: FerrolbAddressNotAnnounced
        exp_alerts:
          - exp_labels: {severity: warning, reason: no_link}
            exp_annotations:
              summary: "2 addresses have no eligible node: no_link"
              runbook: docs/operate.md#ferrolbaddressnotannounced

  - name: FerrolbServiceDown
    interval: 1m
    input_series:
      - {series: 'ferrolb_speaker_services_down{pod="a"}', values: 0x4 2x25}
      - {series: 'ferrolb_speaker_services_down{pod="b"}', values: 5x30}
    alert_rule_test:
      # Only one speaker has this view.
      - {eval_time: 4m, alertname: FerrolbServiceDown}
      - eval_time: 7m
        alertname: FerrolbServiceDown
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "2 Services have pods, of which none is ready and reachable"
              runbook: docs/operate.md#ferrolbservicedown

  - name: FerrolbServiceDown, a Service is scaled to zero
    interval: 1m
    input_series:
      - {series: 'ferrolb_speaker_services_down{pod="a"}', values: 0x30}
      - {series: 'ferrolb_speaker_unannounced_ips{pod="a",reason="no_endpoint"}', values: 1x30}
    alert_rule_test:
      - {eval_time: 20m, alertname: FerrolbServiceDown}
      - {eval_time: 20m, alertname: FerrolbAddressNotAnnounced}

  - name: FerrolbNodeFailed
    interval: 1m
    input_series:
      - {series: 'ferrolb_controller_failed_nodes{pod="c"}', values: 0 1 0x3 1x25}
      - {series: 'ferrolb_controller_failed_nodes{pod="d"}', values: 0x5 stale}
    alert_rule_test:
      # A pause.
      - {eval_time: 2m, alertname: FerrolbNodeFailed}
      - eval_time: 10m
        alertname: FerrolbNodeFailed
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "1 nodes have failed"
              runbook: docs/operate.md#ferrolbnodefailed

  - name: FerrolbNoActiveController
    interval: 1m
    input_series:
      - {series: 'ferrolb_controller_leader{pod="c"}', values: 0x30}
      - {series: 'ferrolb_controller_leader{pod="d"}', values: 0x30}
    alert_rule_test:
      - eval_time: 5m
        alertname: FerrolbNoActiveController
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "No controller is active, or several are"
              runbook: docs/operate.md#ferrolbnoactivecontroller

  - name: FerrolbNoActiveController, no controller is scraped any more
    interval: 1m
    input_series:
      - {series: 'ferrolb_controller_leader{pod="c"}', values: 1x3 stale}
    alert_rule_test:
      - eval_time: 8m
        alertname: FerrolbNoActiveController
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "No controller is active, or several are"
              runbook: docs/operate.md#ferrolbnoactivecontroller

  - name: FerrolbSpeakerNotReady
    interval: 1m
    input_series:
      - {series: 'kube_daemonset_status_number_unavailable{namespace="ferrolb-system",daemonset="ferrolb-speaker"}', values: 1x30}
    alert_rule_test:
      - eval_time: 10m
        alertname: FerrolbSpeakerNotReady
        exp_alerts:
          - exp_labels: {severity: warning, namespace: ferrolb-system}
            exp_annotations:
              summary: "1 nodes have no ready speaker"
              runbook: docs/operate.md#ferrolbspeakernotready

  - name: FerrolbMembersMissing, each speaker sees only itself
    interval: 1m
    input_series:
      - {series: 'ferrolb_speaker_gossip_members{pod="a"}', values: 1x30}
      - {series: 'ferrolb_speaker_gossip_members{pod="b"}', values: 1x30}
    alert_rule_test:
      - eval_time: 5m
        alertname: FerrolbMembersMissing
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "A speaker receives no gossip from some peers on UDP port 9618"
              runbook: docs/operate.md#ferrolbmembersmissing

  - name: FerrolbGossipRejected
    interval: 1m
    input_series:
      - {series: 'ferrolb_speaker_gossip_datagrams_dropped_total{pod="a",reason="unknown_key"}', values: 0+20x30}
      - {series: 'ferrolb_speaker_gossip_datagrams_dropped_total{pod="b",reason="version"}', values: 0+20x30}
    alert_rule_test:
      - eval_time: 15m
        alertname: FerrolbGossipRejected
        exp_alerts:
          - exp_labels: {severity: warning, reason: unknown_key}
            exp_annotations:
              summary: "Speakers reject gossip: unknown_key"
              runbook: docs/operate.md#ferrolbgossiprejected
          - exp_labels: {severity: warning, reason: version}
            exp_annotations:
              summary: "Speakers reject gossip: version"
              runbook: docs/operate.md#ferrolbgossiprejected

  - name: FerrolbConfigurationRefused
    interval: 1m
    input_series:
      - {series: 'ferrolb_controller_config_faults{pod="c"}', values: 2x30}
    alert_rule_test:
      - eval_time: 5m
        alertname: FerrolbConfigurationRefused
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "The latest configuration has 2 errors; the previous configuration stays active"
              runbook: docs/operate.md#ferrolbconfigurationrefused

  - name: FerrolbNoConfiguration
    interval: 1m
    input_series:
      - {series: 'ferrolb_controller_config_loaded{pod="c"}', values: 0x30}
    alert_rule_test:
      - eval_time: 10m
        alertname: FerrolbNoConfiguration
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "The controller has no valid configuration yet"
              runbook: docs/operate.md#ferrolbnoconfiguration

  - name: FerrolbServiceWithoutAddress
    interval: 1m
    input_series:
      - {series: 'ferrolb_controller_services_refused{pod="c",reason="NoAddressAvailable"}', values: 2x30}
    alert_rule_test:
      - eval_time: 10m
        alertname: FerrolbServiceWithoutAddress
        exp_alerts:
          - exp_labels: {severity: warning, reason: NoAddressAvailable}
            exp_annotations:
              summary: "2 Services do not have the address they request: NoAddressAvailable"
              runbook: docs/operate.md#ferrolbservicewithoutaddress

  - name: FerrolbPoolNearlyFull, one family is enough
    interval: 1m
    input_series:
      - {series: 'ferrolb_controller_pool_addresses{pool="lan",family="IPv4"}', values: 20x30}
      - {series: 'ferrolb_controller_pool_addresses_free{pool="lan",family="IPv4"}', values: 1x30}
      - {series: 'ferrolb_controller_pool_addresses{pool="lan",family="IPv6"}', values: 65536x30}
      - {series: 'ferrolb_controller_pool_addresses_free{pool="lan",family="IPv6"}', values: 65000x30}
    alert_rule_test:
      - eval_time: 15m
        alertname: FerrolbPoolNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, pool: lan, family: IPv4}
            exp_annotations:
              summary: "Pool lan has 1 free IPv4 addresses left"
              runbook: docs/operate.md#ferrolbpoolnearlyfull

  - name: FerrolbPoolFullSoon
    interval: 1m
    input_series:
      - {series: 'ferrolb_controller_pool_addresses_free{pool="lan",family="IPv4"}', values: 100-0.05x1500}
    alert_rule_test:
      - eval_time: 24h
        alertname: FerrolbPoolFullSoon
        exp_alerts:
          - exp_labels: {severity: info, pool: lan, family: IPv4}
            exp_annotations:
              summary: "Pool lan runs out of IPv4 addresses within three days"
              runbook: docs/operate.md#ferrolbpoolfullsoon

  - name: FerrolbAddressConflict
    interval: 1m
    input_series:
      - {series: 'ferrolb_speaker_conflicts_total{pod="a"}', values: 0x5 1x25}
    alert_rule_test:
      - eval_time: 7m
        alertname: FerrolbAddressConflict
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "Another host on the LAN uses an address of a Service"
              runbook: docs/operate.md#ferrolbaddressconflict

  - name: FerrolbSpeakerStalls
    interval: 1m
    input_series:
      - {series: 'ferrolb_speaker_mute_seconds_total{pod="a"}', values: 0+6x30}
      - {series: 'ferrolb_speaker_stalls_total{pod="a"}', values: 0x30}
    alert_rule_test:
      - eval_time: 10m
        alertname: FerrolbSpeakerStalls
        exp_alerts:
          - exp_labels: {severity: warning, pod: a}
            exp_annotations:
              summary: "The speaker a gets too little CPU and stops answering at times"
              runbook: docs/operate.md#ferrolbspeakerstalls

  - name: FerrolbSpeakerStalls, many short stalls
    interval: 1m
    input_series:
      - {series: 'ferrolb_speaker_mute_seconds_total{pod="a"}', values: 0x30}
      - {series: 'ferrolb_speaker_stalls_total{pod="a"}', values: 0+1x30}
    alert_rule_test:
      - eval_time: 15m
        alertname: FerrolbSpeakerStalls
        exp_alerts:
          - exp_labels: {severity: warning, pod: a}
            exp_annotations:
              summary: "The speaker a gets too little CPU and stops answering at times"
              runbook: docs/operate.md#ferrolbspeakerstalls

  - name: FerrolbOwnersFlap
    interval: 1m
    input_series:
      - {series: 'ferrolb_speaker_takeovers_total{pod="a",cause="failover"}', values: 0+2x30}
      - {series: 'ferrolb_speaker_desired_ips{pod="a"}', values: 3x30}
    alert_rule_test:
      - eval_time: 20m
        alertname: FerrolbOwnersFlap
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "Addresses keep moving between nodes"
              runbook: docs/operate.md#ferrolbownersflap

  - name: FerrolbForwardingLost
    interval: 1m
    input_series:
      # Node a loses the ability together with its pod; b has it only at its start; c keeps it.
      - {series: 'ferrolb_speaker_forwarding_ability{node="a",pod="old",ability="passing"}', values: 1x20 stale}
      - {series: 'ferrolb_speaker_forwarding_ability{node="a",pod="new",ability="passing"}', values: _x21 0x20}
      - {series: 'ferrolb_speaker_forwarding_ability{node="b",ability="passing"}', values: 1 0x40}
      - {series: 'ferrolb_speaker_forwarding_ability{node="c",ability="passing"}', values: 1x40}
    alert_rule_test:
      - eval_time: 30m
        alertname: FerrolbForwardingLost
        exp_alerts:
          - exp_labels: {severity: warning, node: a, ability: passing}
            exp_annotations:
              summary: "Forwarding on a has lost the ability passing"
              runbook: docs/operate.md#ferrolbforwardinglost

  - name: FerrolbWritesFail
    interval: 1m
    input_series:
      - {series: 'ferrolb_controller_status_writes_total{pod="c",result="failed"}', values: 0+5x60}
    alert_rule_test:
      - eval_time: 20m
        alertname: FerrolbWritesFail
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "The controller cannot write the status of Services"
              runbook: docs/operate.md#ferrolbwritesfail

  - name: FerrolbObjectsIgnored
    interval: 1m
    input_series:
      - {series: 'ferrolb_speaker_ignored_objects{pod="a",watch="endpointslices"}', values: 200x30}
      - {series: 'ferrolb_speaker_ignored_objects{pod="b",watch="endpointslices"}', values: 199x30}
      - {series: 'ferrolb_speaker_ignored_objects{pod="a",watch="services"}', values: 0x30}
    alert_rule_test:
      - eval_time: 10m
        alertname: FerrolbObjectsIgnored
        exp_alerts:
          - exp_labels: {severity: warning, watch: endpointslices}
            exp_annotations:
              summary: "Speakers have no memory for 200 endpointslices and ignore them"
              runbook: docs/operate.md#ferrolbobjectsignored

  - name: FerrolbVersionsDiffer
    interval: 1m
    input_series:
      - {series: 'ferrolb_build_info{pod="a",version="0.1.0",commit="abc"}', values: 1x120}
      - {series: 'ferrolb_build_info{pod="b",version="0.2.0",commit="def"}', values: 1x120}
    alert_rule_test:
      - eval_time: 90m
        alertname: FerrolbVersionsDiffer
        exp_alerts:
          - exp_labels: {severity: info}
            exp_annotations:
              summary: "2 versions of FerroLB run; an upgrade is not finished"
              runbook: docs/operate.md#ferrolbversionsdiffer

  - name: FerrolbBGPSessionDown
    interval: 1m
    input_series:
      - {series: 'ferrolb_bgp_session_up{node="a",peer="tor"}', values: 0x10}
      - {series: 'ferrolb_bgp_session_up{node="b",peer="tor"}', values: 1x10}
    alert_rule_test:
      - eval_time: 5m
        alertname: FerrolbBGPSessionDown
        exp_alerts:
          - exp_labels: {severity: warning, node: a, peer: tor}
            exp_annotations:
              summary: "The BGP session of a with tor is down"
              runbook: docs/operate.md#ferrolbbgpsessiondown

  - name: FerrolbBFDDown
    interval: 1m
    input_series:
      - {series: 'ferrolb_bgp_session_up{node="a",peer="tor"}', values: 1x10}
      - {series: 'ferrolb_bgp_bfd_up{node="a",peer="tor"}', values: 0x10}
      - {series: 'ferrolb_bgp_session_up{node="b",peer="tor"}', values: 0x10}
      - {series: 'ferrolb_bgp_bfd_up{node="b",peer="tor"}', values: 0x10}
      - {series: 'ferrolb_bgp_session_up{node="c",peer="tor"}', values: 1x10}
      - {series: 'ferrolb_bgp_bfd_up{node="c",peer="tor"}', values: 1x10}
    alert_rule_test:
      - eval_time: 5m
        alertname: FerrolbBFDDown
        exp_alerts:
          - exp_labels: {severity: warning, node: a, peer: tor}
            exp_annotations:
              summary: "BFD of a with tor is down, so failover waits for the hold time"
              runbook: docs/operate.md#ferrolbbfddown

  - name: FerrolbBGPNotApplied
    interval: 1m
    input_series:
      - {series: 'ferrolb_bgp_config_applied{node="a"}', values: 0x10}
      - {series: 'ferrolb_bgp_config_applied{node="b"}', values: 1x10}
    alert_rule_test:
      - eval_time: 5m
        alertname: FerrolbBGPNotApplied
        exp_alerts:
          - exp_labels: {severity: critical, node: a}
            exp_annotations:
              summary: "BIRD on a does not run with the latest routes"
              runbook: docs/operate.md#ferrolbbgpnotapplied
