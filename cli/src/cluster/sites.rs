//! Reads the endpoints of the proxies and of the DNS servers.

use ferrolb_core::ingress::ProxySign;

use super::reader::{Query, Reader};
use super::subject::try_slices;
use crate::model::service::Service;
use crate::model::{SiteRole, SiteService, Snapshot};

/// The result only adds notes, so a missing right leaves no gap, which would fail `--strict`.
pub(crate) async fn read(reader: &Reader<'_>, snapshot: &Snapshot) -> Option<Vec<SiteService>> {
    let query = Query::core("services")
        .within("kube-system")
        .labels("k8s-app in (kube-dns,coredns)");
    let labelled: Vec<Service> = reader.try_list(query).await.ok()?;
    let is_dns = |service: &&Service| service.spec.ports.iter().any(|port| port.port == 53);
    let dns = labelled.iter().filter(is_dns);
    let served = snapshot.install.served();
    let proxies = snapshot.services.as_ref()?.iter().filter(|service| {
        service
            .proxy_sign(served.as_ref())
            .is_some_and(ProxySign::is_proxy)
    });
    let mut wanted = Vec::from_iter(proxies.map(|service| (service, SiteRole::Proxy)));
    wanted.extend(dns.map(|service| (service, SiteRole::Dns)));
    let lan_dns = snapshot.services.iter().flatten().filter(is_dns);
    wanted.extend(lan_dns.map(|service| (service, SiteRole::LanDns)));
    let mut found = Vec::new();
    for (service, role) in wanted {
        let slices = try_slices(reader, service).await.ok()?;
        found.push(SiteService {
            key: service.key(),
            role,
            slices,
        });
    }
    Some(found)
}
