//! Creates those of MetalLB's CRDs that the cluster lacks. A manifest cannot do that: `kubectl apply` would also replace
//! the CRDs of an installed MetalLB, whose controller then keeps restarting.

use std::time::Duration;

use ferrolb_api::crds;
use ferrolb_core::text::Chain;
use ferrolb_runtime::retry::{backoff, retry};
use kube::api::PostParams;
use kube::{Api, Client, ResourceExt};

const FIRST_PAUSE: Duration = Duration::from_millis(250);
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

/// Waits for an API server that does not answer.
pub async fn create_missing(client: Client) {
    let api = Api::all(client);
    for mut crd in crds::all() {
        let labels = [
            ("name", "ferrolb"),
            ("part-of", "ferrolb"),
            ("component", "crd"),
        ];
        let labels =
            labels.map(|(key, value)| (format!("app.kubernetes.io/{key}"), value.to_owned()));
        crd.labels_mut().extend(labels);
        let name = crd.name_any();
        let create = || async {
            match api.create(&PostParams::default(), &crd).await {
                Ok(_) => tracing::info!(name, "created a CRD"),
                Err(kube::Error::Api(status)) if status.code == 409 => {}
                Err(kube::Error::Api(status)) if matches!(status.code, 400 | 403 | 422) => {
                    tracing::warn!(
                        name,
                        error = status.message,
                        "cannot create this CRD; if it is missing, create it from config/crd"
                    );
                }
                Err(error) => return Err(error),
            }
            Ok(())
        };
        let failed =
            |error| tracing::debug!(name, error = %Chain(&error), "cannot create a CRD yet");
        retry(backoff(FIRST_PAUSE, LONGEST_PAUSE), create, failed).await;
    }
}
