//! `plan`: lays files over the cluster's objects, and runs the controller's own decisions on the result. Pure.

mod changes;
mod merge;
mod services;
mod sources;

use std::collections::BTreeMap;

use anyhow::Result;
use ferrolb_allocation::config::{self, api_address};
use ferrolb_allocation::forecast::{Cluster, Forecast};
use ferrolb_allocation::reconcile::{ClusterChange, ConfigState};
use ferrolb_allocation::service::ServiceView;
use ferrolb_core::change::Change;
use ferrolb_core::class::Installation;
use ferrolb_core::config::{Config, Fault};
use ferrolb_core::key::ObjectKey;
use ferrolb_core::names::API_SERVICE;
use ferrolb_core::range::{Family, IpRange};
use serde_json::Value;
use serde_json::value::RawValue;

use crate::checks::config::off_link;
use crate::files::documents::File;
use crate::files::edits::{self, Edit, Locate, Target};
use crate::files::select::Namespaces;
use crate::model::Snapshot;
use crate::model::manifest::{labels, name, namespace};
use crate::report::finding::Level::{Note, Problem, Warning};
use crate::report::finding::{Finding, Level};
use crate::report::{Report, Section};
use changes::State;
use services::Services;
use sources::Sources;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verb {
    Apply,
    Delete,
}

impl Verb {
    pub(crate) fn new(deletes: bool) -> Self {
        if deletes { Self::Delete } else { Self::Apply }
    }
}

/// What a plan needs besides a snapshot.
pub(crate) struct Inputs {
    pub(crate) installation: Installation,
    /// Of all types, because any Service can reserve addresses.
    pub(crate) services: Vec<Box<RawValue>>,
    pub(crate) namespaces: Vec<Value>,
    pub(crate) reservations: Vec<ClusterChange>,
    /// For Services whose manifest names none.
    pub(crate) default_namespace: String,
}

/// The cluster while the edits are applied.
struct Trial {
    forecast: Forecast,
    sources: Sources,
    state: ConfigState,
    services: Services,
    namespaces: BTreeMap<String, Value>,
    default_namespace: String,
}

pub(crate) fn report(
    snapshot: &Snapshot,
    inputs: Inputs,
    files: &[File],
    verb: Verb,
) -> Result<Report> {
    let metallb = snapshot.install.controller_settings().metallb_namespace;
    let namespaces = Namespaces {
        ferrolb: &snapshot.install.namespace,
        metallb: metallb.as_deref(),
    };
    let mut trial = Trial::new(snapshot, inputs, metallb.clone())?;
    let present = trial.forecast.services().clone();
    let findings = edits::read(files, namespaces, |edits, mut findings, locate| {
        for edit in &edits {
            if let Err(error) = trial.edit(edit, verb) {
                findings.push(Problem.finding("ConfigInvalid", &edit.place, error.to_string()));
            }
        }
        trial.finish();
        let known = Vec::from_iter(findings.iter().map(|finding| finding.subject.clone()));
        findings.extend(
            trial
                .faults(locate)
                .filter(|fault| !known.contains(&fault.subject)),
        );
        findings
    });
    Ok(trial.report(snapshot, &present, findings))
}

impl Trial {
    fn new(snapshot: &Snapshot, inputs: Inputs, metallb: Option<String>) -> Result<Self> {
        let now = snapshot.install.server_time;
        let (services, views) =
            Services::new(inputs.services, pod_families(&inputs.reservations), now)?;
        let own = &snapshot.install.namespace;
        let api_service = views
            .iter()
            .find(|view| view.key == ObjectKey::new(&**own, API_SERVICE));
        let places = config::Namespaces {
            api_address: api_service.and_then(|view| view.status.first().copied()),
            ..config::Namespaces::new(own.clone(), metallb)
        };
        let (sources, state) = Sources::new(snapshot, places.clone())?;
        let namespaces = BTreeMap::from_iter(
            inputs
                .namespaces
                .into_iter()
                .map(|live| (name(&live).to_owned(), live)),
        );
        let forecast = Forecast::new(Cluster {
            installation: inputs.installation,
            api_address: api_address(&places),
            config: state.clone(),
            namespaces: namespaces
                .iter()
                .map(|(name, live)| (name.clone(), labels(live)))
                .collect(),
            reservations: inputs.reservations,
            services: views,
            time: now.as_second(),
        });
        Ok(Self {
            forecast,
            sources,
            state,
            services,
            namespaces,
            default_namespace: inputs.default_namespace,
        })
    }

    fn edit(
        &mut self,
        Edit {
            target, manifest, ..
        }: &Edit,
        verb: Verb,
    ) -> Result<()> {
        let name = name(manifest);
        anyhow::ensure!(!name.is_empty(), "metadata.name: is missing");
        let within = Some(namespace(manifest)).filter(|name| !name.is_empty());
        let key = ObjectKey::new(within.unwrap_or(&self.default_namespace), name);
        let mut state = None;
        match (*target, verb) {
            (Target::ConfigMap | Target::LegacyConfigMap, _) => {
                state = self.sources.edit(None, manifest, verb)?
            }
            (Target::Resource(kind), _) => state = self.sources.edit(Some(kind), manifest, verb)?,
            (Target::Service, Verb::Apply) => {
                self.forecast.apply(self.services.edit(&key, manifest)?)
            }
            (Target::Service, Verb::Delete) => self.forecast.delete(&key),
            (Target::Namespace, Verb::Apply) => {
                let live = self.namespaces.remove(name).unwrap_or_default();
                let mut labels = labels(&merge::applied(live, manifest));
                labels.insert("kubernetes.io/metadata.name".to_owned(), name.to_owned());
                self.forecast
                    .change_namespace(Change::Apply((name.to_owned(), labels)));
            }
            (Target::Namespace, Verb::Delete) => {
                let inside = self
                    .forecast
                    .services()
                    .keys()
                    .filter(|key| &*key.namespace == name);
                Vec::from_iter(inside.cloned())
                    .iter()
                    .for_each(|key| self.forecast.delete(key));
            }
        }
        self.configure(state);
        Ok(())
    }

    fn configure(&mut self, state: Option<ConfigState>) {
        if let Some(state) = state {
            self.state = state.clone();
            self.forecast.configure(state);
        }
    }

    fn finish(&mut self) {
        let state = self.sources.finish();
        self.configure(state);
        self.forecast.finish();
    }

    fn config(&self) -> Option<&Config> {
        match &self.state {
            ConfigState::Valid(config) => Some(config),
            ConfigState::Invalid(invalid) => invalid.in_force.as_ref(),
            ConfigState::Absent(in_force) => in_force.as_ref(),
            ConfigState::Unread(_) => None,
        }
    }

    fn faults<'a>(&'a self, locate: Locate<'a>) -> impl Iterator<Item = Finding> {
        let (level, reason, faults): (_, _, Vec<&Fault>) = match &self.state {
            ConfigState::Invalid(invalid) => {
                (Problem, "ConfigInvalid", invalid.faults.iter().collect())
            }
            _ => (
                Warning,
                "ConfigWarning",
                self.sources.warnings.iter().collect(),
            ),
        };
        faults.into_iter().map(move |fault| {
            level.finding(
                reason,
                locate(fault).as_deref().unwrap_or("configuration"),
                fault.to_string(),
            )
        })
    }

    fn report(
        &self,
        snapshot: &Snapshot,
        present: &BTreeMap<ObjectKey, ServiceView>,
        mut findings: Vec<Finding>,
    ) -> Report {
        if Level::of(&findings) == Problem {
            return Report::new("Plan", vec![Section::table("changes", [], 0, [])], findings);
        }
        let nodes = snapshot.nodes.as_deref().unwrap_or_default();
        let before = State {
            config: snapshot.config(),
            services: present,
            nodes,
        };
        let after = State {
            config: self.config(),
            services: self.forecast.services(),
            nodes,
        };
        let (changes, level) = changes::table(&before, &after, &self.forecast);
        findings.extend(
            self.config()
                .map_or_default(|config| off_link(snapshot, config)),
        );
        if let ConfigState::Absent(Some(_)) = self.state {
            let message = "Without the ConfigMap and any IPAddressPool, the last configuration stays in force.";
            findings.push(Warning.finding("ConfigMissing", "configuration", message));
        }
        findings.push(match changes.rows.len() {
            0 => Note.finding("NoChange", "plan", "No Service would gain, lose or change an address or its announcement."),
            _ => Note.finding("NotProbed", "plan", "A Service gets another address than shown if a host on the LAN already uses that one."),
        });
        Report::new(
            "Plan",
            vec![changes, changes::pools(&self.forecast)],
            findings,
        )
        .at_least(level)
    }
}

fn pod_families(reservations: &[ClusterChange]) -> Vec<Family> {
    let nodes = reservations.iter().flat_map(|change| match change {
        ClusterChange::Nodes(Change::Reset(nodes)) => &nodes[..],
        _ => &[],
    });
    nodes
        .flat_map(|node| &node.pod_ranges)
        .map(IpRange::family)
        .collect()
}
