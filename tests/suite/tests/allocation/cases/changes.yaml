- test: an address survives a restart and a better pool
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x}
    - create: {name: w}
    - expect: {x: [10.9.0.0], w: [10.9.0.1]}
    - delete: x
    - restart
    - configure: {pools: [{name: better, addresses: [10.9.1.0/24], serviceAllocation: {priority: 1}}, {name: a, addresses: [10.9.0.0/24]}]}
    - create: {name: z}
    - expect: {z: [10.9.1.0], w: [10.9.0.1]}
- test: a shrunk pool releases only what it no longer contains
  config: {pools: [{name: a, addresses: [10.9.0.0-10.9.0.3]}]}
  steps:
    - create: {name: x}
    - create: {name: w}
    - expect: {x: [10.9.0.0], w: [10.9.0.1]}
    - configure: {pools: [{name: a, addresses: [10.9.0.1-10.9.0.3]}]}
    - expect: {x: [10.9.0.2], w: [10.9.0.1]}
- test: a renamed pool keeps every address
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x}
    - expect: {x: {has: [10.9.0.0], reason: Assigned, message: [from pool a]}}
    - configure: {pools: [{name: b, addresses: [10.9.0.0/24]}]}
    - expect: {x: {has: [10.9.0.0], reason: Assigned, message: [from pool b]}}
- test: a removed pool leaves its Services waiting until there is another
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}]}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.0]}
    - configure: {pools: []}
    - expect: {x: {reason: NoAddressAvailable, message: [no pools are configured]}}
    - configure: {pools: [{name: b, addresses: [10.9.1.0/24]}]}
    - expect: {x: [10.9.1.0]}
# A pool that now comes first takes nothing from Services that have an address.
- test: an assigned address survives a pin of another priority
  config: {pools: [{name: a, addresses: [10.9.0.0/24], serviceAllocation: {priority: 1}}, {name: b, addresses: [10.9.1.0/24], serviceAllocation: {priority: 2}}]}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.0]}
    - configure: {pools: [{name: a, addresses: [10.9.0.0/24], serviceAllocation: {priority: 9}}, {name: b, addresses: [10.9.1.0/24], serviceAllocation: {priority: 2}}]}
    - restart
    - create: {name: w}
    - expect: {x: [10.9.0.0], w: [10.9.1.0]}
# A smaller quota blocks new Services and takes nothing from those that have an address.
- test: a smaller quota releases nothing
  config: {pools: [{name: a, addresses: [10.9.0.0/24], serviceAllocation: {maxPerNamespace: 2}}]}
  steps:
    - create: {name: x}
    - create: {name: w}
    - expect: {x: [10.9.0.0], w: [10.9.0.1]}
    - configure: {pools: [{name: a, addresses: [10.9.0.0/24], serviceAllocation: {maxPerNamespace: 1}}]}
    - create: {name: z}
    - restart
    - expect: {x: [10.9.0.0], w: [10.9.0.1], z: {reason: NoAddressAvailable, message: [maxPerNamespace]}}
# To its Service the address is the same in either pool.
- test: an address that moves to another pool stays with its Service
  config: {pools: [{name: a, addresses: [10.9.0.0/24]}, {name: b, addresses: [10.9.1.0/24]}]}
  steps:
    - create: {name: x}
    - expect: {x: [10.9.0.0]}
    - configure: {pools: [{name: a, addresses: [10.9.1.0/24]}, {name: b, addresses: [10.9.0.0/24]}]}
    - expect: {x: {has: [10.9.0.0], reason: Assigned, message: [from pool b]}}
