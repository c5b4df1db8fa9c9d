//! The command lines of etcd and the Kubernetes programs. Pure functions of what differs
//! between a lab and a standalone API server.

use std::path::{Path, PathBuf};

use crate::options::{Clocks, NodeAddresses, Options};
use crate::pki::Pki;
use crate::plan::{self, Network};

/// Flags of etcd.
#[derive(Debug, Clone)]
pub(crate) struct EtcdFlags {
    /// Its data directory.
    pub(crate) data: PathBuf,
    /// Its client port on loopback.
    pub(crate) client: u16,
    /// Its peer port on loopback.
    pub(crate) peer: u16,
}

impl EtcdFlags {
    /// The command line, without the program.
    #[must_use]
    pub(crate) fn args(&self) -> Vec<String> {
        let client = format!("http://127.0.0.1:{}", self.client);
        let peer = format!("http://127.0.0.1:{}", self.peer);
        vec![
            format!("--data-dir={}", self.data.display()),
            format!("--listen-client-urls={client}"),
            format!("--advertise-client-urls={client}"),
            format!("--listen-peer-urls={peer}"),
            format!("--initial-advertise-peer-urls={peer}"),
            format!("--initial-cluster=default={peer}"),
            "--log-level=warn".to_owned(),
            // Durability is not needed in a lab, and fsync is slow.
            "--unsafe-no-fsync".to_owned(),
        ]
    }
}

/// Flags of kube-apiserver.
#[derive(Debug, Clone)]
pub(crate) struct ApiFlags {
    /// etcd's client port on loopback.
    pub(crate) etcd: u16,
    /// The endpoint of the `kubernetes` Service.
    pub(crate) advertise: String,
    /// Decides the families of Services.
    pub(crate) addresses: NodeAddresses,
    /// The address to listen on.
    pub(crate) bind: String,
    /// The port to listen on.
    pub(crate) port: u16,
    /// Certificates and keys.
    pub(crate) pki: Pki,
    /// The token file.
    pub(crate) tokens: PathBuf,
    /// Whether kubelets and service accounts exist: adds their authorizer and admission.
    pub(crate) nodes: bool,
    /// The policy of the audit log, and the log.
    pub(crate) audit: Option<(PathBuf, PathBuf)>,
}

impl ApiFlags {
    /// The command line, without the program.
    #[must_use]
    pub(crate) fn args(&self) -> Vec<String> {
        let mut args = vec![
            format!("--etcd-servers=http://127.0.0.1:{}", self.etcd),
            format!("--advertise-address={}", self.advertise),
            format!("--bind-address={}", self.bind),
            format!("--secure-port={}", self.port),
            format!("--client-ca-file={}", self.pki.ca().display()),
            format!("--tls-cert-file={}", self.pki.cert("apiserver").display()),
            format!(
                "--tls-private-key-file={}",
                self.pki.key("apiserver").display()
            ),
            format!("--token-auth-file={}", self.tokens.display()),
            "--service-account-issuer=https://kubernetes.default.svc".to_owned(),
            format!(
                "--service-account-key-file={}",
                self.pki.tokens_public().display()
            ),
            format!(
                "--service-account-signing-key-file={}",
                self.pki.key("tokens").display()
            ),
            format!(
                "--service-cluster-ip-range={}",
                self.addresses
                    .families(plan::SERVICES_V4, plan::SERVICES_V6)
                    .join(",")
            ),
            "--allow-privileged=true".to_owned(),
        ];
        args.extend(if self.nodes {
            self.with_nodes()
        } else {
            without_nodes()
        });
        if let Some((policy, log)) = &self.audit {
            args.push(format!("--audit-policy-file={}", policy.display()));
            args.push(format!("--audit-log-path={}", log.display()));
        }
        args
    }

    fn with_nodes(&self) -> Vec<String> {
        vec![
            "--authorization-mode=Node,RBAC".to_owned(),
            "--enable-admission-plugins=NodeRestriction".to_owned(),
            format!(
                "--kubelet-client-certificate={}",
                self.pki.cert("kubelet-client").display()
            ),
            format!(
                "--kubelet-client-key={}",
                self.pki.key("kubelet-client").display()
            ),
            "--kubelet-preferred-address-types=InternalIP".to_owned(),
        ]
    }
}

fn without_nodes() -> Vec<String> {
    vec![
        "--authorization-mode=RBAC".to_owned(),
        // No controller creates service accounts here, so they must not be required.
        "--disable-admission-plugins=ServiceAccount".to_owned(),
    ]
}

/// kube-controller-manager's command line. With the default request rate, starting its
/// controllers takes five seconds.
pub(crate) fn controller_manager(
    kubeconfig: &Path,
    pki: &Pki,
    plugins: &Path,
    clocks: Clocks,
) -> Vec<String> {
    vec![
        format!("--kubeconfig={}", kubeconfig.display()),
        "--use-service-account-credentials=true".to_owned(),
        format!(
            "--service-account-private-key-file={}",
            pki.key("tokens").display()
        ),
        format!("--root-ca-file={}", pki.ca().display()),
        "--leader-elect=false".to_owned(),
        "--allocate-node-cidrs=false".to_owned(),
        "--bind-address=127.0.0.1".to_owned(),
        // The default would be created in the host's /usr.
        format!("--flex-volume-plugin-dir={}", plugins.display()),
        "--kube-api-qps=1000".to_owned(),
        "--kube-api-burst=1000".to_owned(),
        format!("--node-monitor-grace-period={}s", clocks.grace),
        format!("--node-monitor-period={}s", clocks.monitor),
    ]
}

/// kube-scheduler's command line.
pub(crate) fn scheduler(kubeconfig: &Path) -> Vec<String> {
    vec![
        format!("--kubeconfig={}", kubeconfig.display()),
        "--leader-elect=false".to_owned(),
        "--bind-address=127.0.0.1".to_owned(),
    ]
}

/// The kubelet's command line; the rest is in its configuration file.
pub(crate) fn kubelet(
    node: u8,
    addresses: NodeAddresses,
    config: &Path,
    kubeconfig: &Path,
) -> Vec<String> {
    let host = plan::node_host(node);
    let (v4, v6) = (Network::Lan.v4(host), Network::Lan.v6(host));
    vec![
        format!("--config={}", config.display()),
        format!("--kubeconfig={}", kubeconfig.display()),
        format!("--hostname-override={}", plan::node_name(node)),
        match addresses {
            NodeAddresses::Ipv6Only => format!("--node-ip={v6}"),
            NodeAddresses::Mixed if node.is_multiple_of(2) => format!("--node-ip={v6},{v4}"),
            NodeAddresses::DualStack | NodeAddresses::Mixed => format!("--node-ip={v4},{v6}"),
            NodeAddresses::Ipv4 => format!("--node-ip={v4}"),
        },
    ]
}

/// kube-proxy's command line. The connection tracking limits belong to the host and stay
/// unchanged.
pub(crate) fn proxy(node: u8, options: &Options, kubeconfig: &Path) -> Vec<String> {
    let pods = options
        .node_addresses
        .families(plan::PODS_V4, plan::PODS_V6);
    vec![
        format!("--kubeconfig={}", kubeconfig.display()),
        format!("--hostname-override={}", plan::node_name(node)),
        format!("--proxy-mode={}", options.proxy_mode.flag()),
        format!("--cluster-cidr={}", pods.join(",")),
        "--conntrack-max-per-core=0".to_owned(),
        "--healthz-bind-address=127.0.0.1:10256".to_owned(),
    ]
}
