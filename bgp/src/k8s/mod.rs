//! The watches, and the writers of status objects.

mod writers;

use std::net::IpAddr;

use ferrolb_api::bgp_status;
use ferrolb_cluster::convert;
use ferrolb_cluster::watches::{Watched, Watcher};
use ferrolb_core::names::{BGP, PASSWORDS_KEY};
use ferrolb_eligibility::NodeView;
use ferrolb_runtime::kube::objects::{Node, Service};
use k8s_openapi::api::core::v1::Secret;
use kube::Api;

pub(crate) use self::writers::Author;
use crate::args::Args;
use crate::plan::Update;

/// Starts one watch for each variant of [`Update`].
pub(crate) fn watch(mut watcher: Watcher<'_, Update>, args: &Args) {
    let (client, namespace, classes) = (
        watcher.client,
        &args.common.namespace,
        args.common.classes(),
    );
    let service = move |object: Service| {
        let port = object.spec.as_ref()?.health_check_node_port;
        Some((
            convert::service(&object, &classes)?,
            port.and_then(|it| it.try_into().ok()),
        ))
    };
    watcher.services(service, |(view, _)| view.size(), Update::Service);
    watcher.slices(Update::Slice);
    watcher.nodes(node, Update::Node);
    watcher.accepted(namespace, Update::Config);
    let passwords =
        |secret: Secret| serde_json::from_slice(&secret.data?.get(PASSWORDS_KEY)?.0).ok();
    watcher.watch(
        Watched::named("passwords", Api::namespaced(client.clone(), namespace), BGP),
        passwords,
        Update::Passwords,
    );
    let reports = Api::namespaced_with(client.clone(), namespace, &bgp_status::reports());
    watcher.watch(
        Watched::named("report", reports, &args.node_name),
        |it| Some(bgp_status::is_failed(&it)),
        Update::Report,
    );
}

fn node(object: Node) -> (NodeView, Vec<IpAddr>) {
    let internal = object
        .status
        .addresses
        .iter()
        .flatten()
        .filter(|it| it.type_ == "InternalIP");
    (
        convert::node(&object),
        internal.filter_map(|it| it.address.parse().ok()).collect(),
    )
}
