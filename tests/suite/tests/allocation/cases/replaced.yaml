# Services that are deleted and created again, as by `kubectl replace --force`.
- test: a Service gets its address back, and a new Service does not get it meanwhile
  config: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.9]}]}
  steps:
    - create: {name: a}
    - create: {name: b}
    - delete: a
    - delete: b
    - create: {name: c}
    - create: {name: b}
    - expect: {b: [10.9.0.2], c: [10.9.0.3]}
- test: a Service returns to its pool although an earlier pool has room now
  config: {pools: [{name: a, addresses: [10.9.0.1/32]}, {name: b, addresses: [10.9.1.1/32]}]}
  steps:
    - create: {name: a}
    - create: {name: b}
    - delete: a
    - delete: b
    - create: {name: b}
    - create: {name: c}
    - expect: {b: [10.9.1.1], c: [10.9.0.1]}
