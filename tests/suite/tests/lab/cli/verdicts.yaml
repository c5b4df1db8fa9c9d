# Ordinary faults around the Service demo/web. `expected` has whether curl works from the LAN, the
# status of the condition ferrolb.io/Announced, the exit code and the verdict of `explain`, and the exit
# code of `status`. Only a controller updates the condition, so the last two rows expect a stale "True".
- fault: none
  cause: |
    working_web
  expected: {curl: true, announced: "True", explain: [0, Announced], status: 0}
- fault: none, and the Service joins a shared address
  cause: |
    expose first "ferrolb.io/loadBalancerIPs: 10.77.0.245, ferrolb.io/allow-shared-ip: key"
    kubectl -n demo patch service first --type=merge -p '{"spec": {"ports": [{"port": 81, "targetPort": 8081}]}}'
    announced first; web "ferrolb.io/allow-shared-ip: key"
  expected: {curl: true, announced: "True", explain: [0, Announced], status: 0}
- fault: the selector matches no pod
  cause: |
    working_web; kubectl -n demo set selector service web app=typo
  expected: {curl: false, announced: "False", explain: [4, NoEndpoint], status: 4}
- fault: the requested pool does not exist
  cause: |
    web "ferrolb.io/address-pool: typo"
  expected: {curl: false, announced: "", explain: [4, UnknownPool], status: 4}
- fault: every node has the exclude label
  cause: |
    working_web; kubectl label nodes --all node.kubernetes.io/exclude-from-external-load-balancers=
  expected: {curl: false, announced: "False", explain: [4, NoEligibleNode], status: 4}
  undo: kubectl label nodes --all node.kubernetes.io/exclude-from-external-load-balancers-
- fault: another host uses the address
  cause: |
    client ip address add 10.77.0.245/32 dev eth0; web
  expected: {curl: false, announced: "False", explain: [4, AddressConflict], status: 4}
  undo: client ip address delete 10.77.0.245/32 dev eth0
- fault: the advertisement names a missing interface
  cause: |
    working_web; resource L2Advertisement ferrolb-system all "interfaces: [eth7]"
  expected: {curl: false, announced: "False", explain: [4, NoLink], status: 4}
  undo: resource L2Advertisement ferrolb-system all ""
- fault: a new advertisement selects other Services
  cause: |
    kubectl -n demo label services --all tier=a; system delete l2advertisement all
    resource L2Advertisement ferrolb-system tiers "serviceSelectors: [{matchLabels: {tier: a}}, {matchLabels: {tier: b}}]"
    web
    test -z "$(system get servicel2statuses -l metallb.io/service-name=web -o name --watch --request-timeout=8s)"
  expected: {curl: false, announced: "False", explain: [4, NotSelected], status: 4}
  undo: resource L2Advertisement ferrolb-system tiers ""
- fault: the configuration is invalid
  cause: |
    working_web; resource IPAddressPool ferrolb-system broken "addresses: [nonsense]"
  expected: {curl: true, announced: "True", explain: [0, Announced], status: 4}
  undo: system delete ipaddresspool broken
- fault: the owner loses its link
  cause: |
    working_web
    owner=$(system get servicel2statuses -l metallb.io/service-name=web '-ojsonpath={.items[0].status.node}')
    on_lan ip link set "$owner" down; kubectl wait "node/$owner" --for=condition=Ready=Unknown --timeout=60s
  expected: {curl: true, announced: "True", explain: [0, Announced], status: 0}
  undo: for node in 1 2 3; do on_lan ip link set "node-$node" up; done; system wait pods -l app.kubernetes.io/component=speaker --for=condition=Ready --timeout=90s
- fault: no speaker runs
  cause: |
    working_web; stop_speakers
  expected: {curl: false, announced: "False", explain: [4, NotAnnounced], status: 4}
  undo: start_speakers
- fault: no controller runs
  cause: |
    working_web; stop_controllers
  expected: {curl: true, announced: "True", explain: [0, Announced], status: 4}
  undo: start_controllers
- fault: no controller runs, and the selector matches no pod
  cause: |
    working_web; stop_controllers; kubectl -n demo set selector service web app=typo
  expected: {curl: false, announced: "True", explain: [4, NoEndpoint], status: 4}
  undo: start_controllers
- fault: no pod of FerroLB runs
  cause: |
    working_web; stop_controllers; stop_speakers
  expected: {curl: false, announced: "True", explain: [4, NoSpeaker], status: 4}
  undo: start_controllers; start_speakers
