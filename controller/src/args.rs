//! The controller's flags, each with an environment fallback.

use std::net::IpAddr;
use std::num::NonZeroUsize;
use std::time::Duration;

use clap::Parser;
use ferrolb_api::settings::Settings;
use ferrolb_runtime::args::CommonArgs;
use ferrolb_runtime::version;

use crate::failed_nodes::marks::Scope;
use crate::lease::Timing;
use ferrolb_allocation::config::{self, Namespaces};
use ferrolb_allocation::reconcile::ApiAddress;

/// Allocates external IPs from pools to Services of type LoadBalancer.
#[derive(Debug, Clone, Parser)]
#[command(name = "ferrolb-controller", version = version::text())]
pub struct Args {
    /// Flags shared with the speaker.
    #[command(flatten)]
    pub common: CommonArgs,

    /// Namespace of MetalLB's resources. The default is FerroLB's namespace.
    #[arg(long, env = "FERROLB_METALLB_NAMESPACE", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub metallb_namespace: Option<String>,

    /// Name of this pod (`metadata.name`); part of its identity as lease holder.
    #[arg(long, env = "FERROLB_POD_NAME", default_value = "controller")]
    pub pod_name: String,

    /// Minimum Lease duration in seconds: without a renewal for that time another replica takes
    /// over. The leader renews after a third of the duration and stops writing after two thirds.
    #[arg(long, env = "FERROLB_LEASE_SECONDS", default_value_t = 6, value_parser = clap::value_parser!(u16).range(2..))]
    pub lease_seconds: u16,

    /// Maximum number of status writes in flight.
    #[arg(long, env = "FERROLB_STATUS_WRITES", default_value = "32")]
    pub status_writes: NonZeroUsize,

    /// Which pods the controller marks not ready when their node fails: the pods of FerroLB's
    /// Services, of all Services, or none.
    #[arg(long, env = "FERROLB_MARK_PODS", value_enum, default_value_t = Scope::Served)]
    pub mark_pods: Scope,

    /// An address for the API server. The controller puts it into a pool, and keeps the endpoints of
    /// the Service `ferrolb-api`.
    #[arg(long, env = "FERROLB_API_ADDRESS")]
    pub api_address: Option<IpAddr>,

    /// Days after which the controller replaces the gossip encryption key. 0 keeps the key until
    /// the Secret is deleted.
    #[arg(long, env = "FERROLB_GOSSIP_KEY_DAYS", default_value_t = 30)]
    pub gossip_key_days: u16,

    /// At the start, create those of MetalLB's CRDs that are missing. The manifests set this.
    #[arg(long, env = "FERROLB_CREATE_CRDS")]
    pub create_crds: bool,
}

impl Args {
    /// The settings that the leader publishes on the Lease.
    #[must_use]
    pub fn published(&self) -> Settings {
        Settings {
            metallb_namespace: self.metallb_namespace.clone(),
            marks_pods: Some(self.mark_pods != Scope::None),
            ..Settings::new(&self.common.classes())
        }
    }

    #[must_use]
    pub fn namespaces(&self) -> Namespaces {
        Namespaces {
            api_address: self.api_address,
            ..Namespaces::new(
                self.common.namespace.clone(),
                self.metallb_namespace.clone(),
            )
        }
    }

    /// `--api-address`, with its Service and its pool.
    #[must_use]
    pub fn api_address(&self) -> Option<ApiAddress> {
        config::api_address(&self.namespaces())
    }

    /// The age in seconds at which the gossip key is replaced.
    #[must_use]
    pub fn gossip_key_age(&self) -> Option<i64> {
        let days = Some(self.gossip_key_days).filter(|days| *days > 0);
        days.map(|days| i64::from(days) * 86_400)
    }

    #[must_use]
    pub fn timing(&self) -> Timing {
        Timing {
            duration: Duration::from_secs(u64::from(self.lease_seconds)),
        }
    }
}
