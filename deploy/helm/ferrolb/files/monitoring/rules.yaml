# Alerts. docs/operate.md says for each what it means and what to do; `make manifests` runs
# the examples in rules-test.yaml. `cluster` matters only where one Prometheus has several.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: ferrolb
  namespace: ferrolb-system
  labels:
    app.kubernetes.io/name: ferrolb
spec:
  groups:
    - name: ferrolb
      rules:
        - alert: FerrolbTwoOwners
          expr: sum by (cluster) (ferrolb_speaker_owned_ips) > max by (cluster) (ferrolb_speaker_desired_ips)
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: Two nodes announce the same address
            runbook: docs/operate.md#ferrolbtwoowners
        # While a speaker is being restarted, nobody reports its addresses: for five minutes at most,
        # and until the next scrape.
        - alert: FerrolbAddressWithoutOwner
          expr: >-
            max by (cluster) (ferrolb_speaker_desired_ips)
            > sum by (cluster) (ferrolb_speaker_owned_ips) + sum by (cluster) (ferrolb_speaker_unannounced_ips)
          for: 6m
          labels: {severity: critical}
          annotations:
            summary: An address has an eligible node but no owner
            runbook: docs/operate.md#ferrolbaddresswithoutowner
        - alert: FerrolbAddressNotAnnounced
          expr: sum by (cluster, reason) (ferrolb_speaker_unannounced_ips{reason!~"no_endpoint|address_in_use"}) > 0
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: "{{ $value }} addresses have no eligible node: {{ $labels.reason }}"
            runbook: docs/operate.md#ferrolbaddressnotannounced
        # All speakers count the same Services. One that was scaled to zero has no pod, and does not count.
        - alert: FerrolbServiceDown
          expr: min by (cluster) (ferrolb_speaker_services_down) > 0
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: "{{ $value }} Services have pods, of which none is ready and reachable"
            runbook: docs/operate.md#ferrolbservicedown
        - alert: FerrolbNodeFailed
          expr: max by (cluster) (ferrolb_controller_failed_nodes) > 0
          for: 1m
          labels: {severity: warning}
          annotations:
            summary: "{{ $value }} nodes have failed"
            runbook: docs/operate.md#ferrolbnodefailed
        - alert: FerrolbNoActiveController
          expr: sum by (cluster) (ferrolb_controller_leader) != 1 or absent(ferrolb_controller_leader)
          for: 1m
          labels: {severity: critical}
          annotations:
            summary: No controller is active, or several are
            runbook: docs/operate.md#ferrolbnoactivecontroller
        - alert: FerrolbSpeakerNotReady
          expr: sum by (cluster, namespace) (kube_daemonset_status_number_unavailable{daemonset="ferrolb-speaker"}) > 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "{{ $value }} nodes have no ready speaker"
            runbook: docs/operate.md#ferrolbspeakernotready
        - alert: FerrolbMembersMissing
          expr: min by (cluster) (ferrolb_speaker_gossip_members) < count by (cluster) (ferrolb_speaker_gossip_members)
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: A speaker receives no gossip from some peers on UDP port 9618
            runbook: docs/operate.md#ferrolbmembersmissing
        - alert: FerrolbGossipRejected
          expr: >-
            sum by (cluster, reason)
            (rate(ferrolb_speaker_gossip_datagrams_dropped_total{reason=~"forged|unknown_key|version"}[5m])) > 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "Speakers reject gossip: {{ $labels.reason }}"
            runbook: docs/operate.md#ferrolbgossiprejected
        - alert: FerrolbConfigurationRefused
          expr: max by (cluster) (ferrolb_controller_config_faults) > 0
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: "The latest configuration has {{ $value }} errors; the previous configuration stays active"
            runbook: docs/operate.md#ferrolbconfigurationrefused
        - alert: FerrolbNoConfiguration
          expr: max by (cluster) (ferrolb_controller_config_loaded) == 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: The controller has no valid configuration yet
            runbook: docs/operate.md#ferrolbnoconfiguration
        - alert: FerrolbServiceWithoutAddress
          expr: sum by (cluster, reason) (ferrolb_controller_services_refused) > 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "{{ $value }} Services do not have the address they request: {{ $labels.reason }}"
            runbook: docs/operate.md#ferrolbservicewithoutaddress
        # By family, since a pool with millions of IPv6 addresses can be out of IPv4 ones.
        # Pools of fewer than ten addresses are often full on purpose.
        - alert: FerrolbPoolNearlyFull
          expr: >-
            sum by (cluster, pool, family) (ferrolb_controller_pool_addresses_free)
            < 0.1 * sum by (cluster, pool, family) (ferrolb_controller_pool_addresses >= 10)
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: "Pool {{ $labels.pool }} has {{ $value }} free {{ $labels.family }} addresses left"
            runbook: docs/operate.md#ferrolbpoolnearlyfull
        - alert: FerrolbPoolFullSoon
          expr: >-
            predict_linear(sum by (cluster, pool, family) (ferrolb_controller_pool_addresses_free)[1d:10m], 3 * 86400) < 0
            and sum by (cluster, pool, family) (ferrolb_controller_pool_addresses_free) > 0
          for: 1h
          labels: {severity: info}
          annotations:
            summary: "Pool {{ $labels.pool }} runs out of {{ $labels.family }} addresses within three days"
            runbook: docs/operate.md#ferrolbpoolfullsoon
        - alert: FerrolbAddressConflict
          expr: sum by (cluster) (increase(ferrolb_speaker_conflicts_total[5m])) > 0
          labels: {severity: warning}
          annotations:
            summary: Another host on the LAN uses an address of a Service
            runbook: docs/operate.md#ferrolbaddressconflict
        - alert: FerrolbSpeakerStalls
          expr: >-
            rate(ferrolb_speaker_mute_seconds_total[5m]) > 0.01
            or increase(ferrolb_speaker_stalls_total[15m]) > 3
          labels: {severity: warning}
          annotations:
            summary: "The speaker {{ $labels.pod }} gets too little CPU and stops answering at times"
            runbook: docs/operate.md#ferrolbspeakerstalls
        - alert: FerrolbOwnersFlap
          expr: >-
            sum by (cluster) (increase(ferrolb_speaker_takeovers_total{cause="failover"}[15m]))
            > 3 * max by (cluster) (ferrolb_speaker_desired_ips)
          labels: {severity: warning}
          annotations:
            summary: Addresses keep moving between nodes
            runbook: docs/operate.md#ferrolbownersflap
        # A node that never had an ability, as beside Cilium, is no fault. A new speaker may claim one for
        # some seconds, until its probes are done.
        - alert: FerrolbForwardingLost
          expr: >-
            max by (cluster, node, ability) (ferrolb_speaker_forwarding_ability) == 0
            and on (cluster, node, ability) sum by (cluster, node, ability)
            (count_over_time((ferrolb_speaker_forwarding_ability == 1)[1d:1m])) >= 15
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "Forwarding on {{ $labels.node }} has lost the ability {{ $labels.ability }}"
            runbook: docs/operate.md#ferrolbforwardinglost
        - alert: FerrolbWritesFail
          expr: sum by (cluster) (rate(ferrolb_controller_status_writes_total{result="failed"}[5m])) > 0
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: The controller cannot write the status of Services
            runbook: docs/operate.md#ferrolbwritesfail
        - alert: FerrolbObjectsIgnored
          expr: max by (cluster, watch) (ferrolb_speaker_ignored_objects) > 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "Speakers have no memory for {{ $value }} {{ $labels.watch }} and ignore them"
            runbook: docs/operate.md#ferrolbobjectsignored
        - alert: FerrolbVersionsDiffer
          expr: count by (cluster) (count by (cluster, version, commit) (ferrolb_build_info)) > 1
          for: 1h
          labels: {severity: info}
          annotations:
            summary: "{{ $value }} versions of FerroLB run; an upgrade is not finished"
            runbook: docs/operate.md#ferrolbversionsdiffer
        - alert: FerrolbBGPSessionDown
          expr: ferrolb_bgp_session_up == 0
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: "The BGP session of {{ $labels.node }} with {{ $labels.peer }} is down"
            runbook: docs/operate.md#ferrolbbgpsessiondown
        - alert: FerrolbBFDDown
          expr: ferrolb_bgp_bfd_up == 0 and ferrolb_bgp_session_up == 1
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: "BFD of {{ $labels.node }} with {{ $labels.peer }} is down, so failover waits for the hold time"
            runbook: docs/operate.md#ferrolbbfddown
        - alert: FerrolbBGPNotApplied
          expr: ferrolb_bgp_config_applied == 0
          for: 2m
          labels: {severity: critical}
          annotations:
            summary: "BIRD on {{ $labels.node }} does not run with the latest routes"
            runbook: docs/operate.md#ferrolbbgpnotapplied
