# The values of Cilium's chart that differ from its defaults. The lab uses only the chart's ConfigMap.
kubeProxyReplacement: true
ipv6: {enabled: true}
# No address is announced until a policy selects it.
l2announcements: {enabled: true}
# The default mode needs Cilium's operator, which the lab does not run.
ipam: {mode: kubernetes}
# These parts need further programs.
envoy: {enabled: false}
l7Proxy: false
hubble: {enabled: false}
healthChecking: false
endpointHealthChecking: {enabled: false}
# By itself, Cilium uses a veth only if that has the default route.
devices: eth+
