//! The command lines of etcd and the Kubernetes programs. Pure functions of what differs
//! between a lab and a standalone API server.

use std::path::{Path, PathBuf};

use crate::cluster::pki::Pki;
use crate::options::{NodeAddresses, Options, Timing};
use crate::plan::{self, Network};

/// etcd's ports in a lab.
pub(crate) const ETCD_CLIENT_PORT: u16 = 2379;
pub(crate) const ETCD_PEER_PORT: u16 = 2380;

/// Flags of an etcd with one member.
#[derive(Debug, Clone)]
pub(crate) struct EtcdFlags {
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
        etcd(
            &self.data,
            self.client,
            &[format!("127.0.0.1:{}", self.peer)],
            0,
        )
    }
}

/// The command line of the member of etcd on a node.
pub(crate) fn etcd_member(node: u8, data: &Path, options: &Options) -> Vec<String> {
    let hosts = options.control_plane.hosts().into_iter();
    let peers: Vec<String> = hosts
        .map(|host| options.node_addresses.socket(host, ETCD_PEER_PORT))
        .collect();
    let mut args = etcd(data, ETCD_CLIENT_PORT, &peers, usize::from(node - 1));
    if options.timing == Timing::K3s {
        args.extend(["--heartbeat-interval=500", "--election-timeout=5000"].map(str::to_owned));
    }
    args
}

fn etcd(data: &Path, client_port: u16, peers: &[String], own: usize) -> Vec<String> {
    let members = peers.iter().enumerate();
    let members: Vec<String> = members
        .map(|(index, peer)| format!("member-{index}=http://{peer}"))
        .collect();
    vec![
        format!("--name=member-{own}"),
        format!("--data-dir={}", data.display()),
        format!("--listen-client-urls=http://127.0.0.1:{client_port}"),
        format!("--advertise-client-urls=http://127.0.0.1:{client_port}"),
        format!("--listen-peer-urls=http://{}", peers[own]),
        format!("--initial-advertise-peer-urls=http://{}", peers[own]),
        format!("--initial-cluster={}", members.join(",")),
        "--log-level=warn".to_owned(),
        // Durability is not needed in a lab, and fsync is slow.
        "--unsafe-no-fsync".to_owned(),
    ]
}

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
    pub(crate) pki: Pki,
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
        // No endpoint may have a loopback address, and since 1.37 the reconciler refuses to start with one.
        "--endpoint-reconciler-type=none".to_owned(),
    ]
}

/// kube-controller-manager's command line.
pub(crate) fn controller_manager(
    kubeconfig: &Path,
    pki: &Pki,
    plugins: &Path,
    options: &Options,
) -> Vec<String> {
    let clocks = options.timing.clocks();
    let mut args = vec![
        format!("--kubeconfig={}", kubeconfig.display()),
        "--use-service-account-credentials=true".to_owned(),
        format!(
            "--service-account-private-key-file={}",
            pki.key("tokens").display()
        ),
        format!("--root-ca-file={}", pki.ca().display()),
        leader_elect(options),
        "--allocate-node-cidrs=false".to_owned(),
        "--bind-address=127.0.0.1".to_owned(),
        // The default would be created in the host's /usr.
        format!("--flex-volume-plugin-dir={}", plugins.display()),
        format!("--node-monitor-grace-period={}s", clocks.grace),
        format!("--node-monitor-period={}s", clocks.monitor),
    ];
    if options.timing == Timing::Fast {
        // With the default request rate, starting the controllers takes five seconds.
        args.extend(["--kube-api-qps=1000", "--kube-api-burst=1000"].map(str::to_owned));
    }
    args
}

fn leader_elect(options: &Options) -> String {
    format!("--leader-elect={}", options.control_plane.servers() > 0)
}

/// kube-scheduler's command line.
pub(crate) fn scheduler(kubeconfig: &Path, options: &Options) -> Vec<String> {
    vec![
        format!("--kubeconfig={}", kubeconfig.display()),
        leader_elect(options),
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
