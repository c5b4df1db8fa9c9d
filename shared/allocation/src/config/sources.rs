//! The configuration's sources as last seen, read as one. Pure.

use std::time::Duration;

use ferrolb_core::config::{Config, Fault, Faults, Object, Sources, load};
use ferrolb_core::key::ObjectKey;
use ferrolb_core::names::{ACCEPTED_CONFIG_MAP, CONFIG_MAP};

use super::accepted::{self, API_ADDRESS_ALONE, Accepted, AcceptedWrite};
use super::bgp_crds::BgpCrds;
use super::maps::{LEGACY_CONFIG_MAP, Map, MapState};
use super::objects::Objects;
use super::retained::Retained;
use super::{ConfigLog, ConfigNotice, ConfigObject, ConfigOutput, Namespaces, SourceEvent};
use super::{advice, api_pool, implied};
use crate::reconcile::{ConfigState, InvalidConfig};

/// What is known of all sources.
#[derive(Debug)]
pub struct ConfigSources {
    namespaces: Namespaces,
    leading: bool,
    config_map: MapState,
    /// MetalLB's old ConfigMap.
    legacy: MapState,
    objects: Objects,
    accepted: Accepted,
    retained: Retained,
    bgp_crds: BgpCrds,
    /// Whether the sources differ from what was read last.
    changed: bool,
    /// Whether they were read at all.
    read: bool,
    /// Time since the process began, as of the last [`ConfigSources::tick`].
    now: Duration,
}

impl ConfigSources {
    /// Only a `leading` replica stores the accepted configuration and reports on objects.
    #[must_use]
    pub fn new(namespaces: Namespaces, leading: bool) -> Self {
        Self {
            objects: Objects::new(namespaces.metallb.clone()),
            legacy: match namespaces.legacy {
                Some(_) => MapState::Unlisted,
                None => MapState::Absent,
            },
            namespaces,
            leading,
            config_map: MapState::Unlisted,
            accepted: Accepted::default(),
            retained: Retained::default(),
            bgp_crds: BgpCrds::default(),
            changed: true,
            read: false,
            now: Duration::ZERO,
        }
    }

    /// Takes in a change; returns what follows from it.
    pub fn apply(&mut self, event: SourceEvent) -> Vec<ConfigOutput> {
        let mut outputs = Vec::new();
        match event {
            SourceEvent::ConfigMap(map) => {
                let seen = MapState::new(&self.namespaces.own, CONFIG_MAP, map);
                self.changed |= self.config_map.update(seen);
            }
            SourceEvent::Legacy(map) => {
                let seen = MapState::new(&self.namespaces.metallb, LEGACY_CONFIG_MAP, map);
                self.changed |= self.legacy.update(seen);
            }
            SourceEvent::LegacyForbidden => self.changed |= self.legacy.update(MapState::Forbidden),
            SourceEvent::PoolCrd(crd) => {
                self.changed |= self.retained.crd_changed(crd, &self.objects)
            }
            SourceEvent::BgpCrd(kind, crd) => drop(self.bgp_crds.0.insert(kind, crd)),
            SourceEvent::Accepted(map) => self.accepted.stored(map),
            SourceEvent::Served(kinds) => self.objects.served(kinds),
            SourceEvent::Objects(kind, change) => {
                let named = self.ignored_pool().cloned();
                let effect = self.objects.apply(kind, change);
                self.changed |= effect.changed || named.as_ref() != self.ignored_pool();
                for object in effect.deleted {
                    self.retained.deleted(object, self.now);
                }
                let ignored = effect.ignored.into_iter();
                outputs.extend(ignored.filter_map(|object| self.ignored_namespace(object)));
            }
        }
        self.read_changes(&mut outputs);
        outputs
    }

    /// Sets the time since the process began, and does what is due; returns what follows
    /// from it. To be called before the changes of that time.
    pub fn tick(&mut self, now: Duration) -> Vec<ConfigOutput> {
        self.now = now;
        self.changed |= self.retained.end_due(now);
        let mut outputs = Vec::new();
        self.read_changes(&mut outputs);
        outputs
    }

    /// When [`ConfigSources::tick`] is to be called even without any change.
    #[must_use]
    pub fn next_timeout(&self) -> Option<Duration> {
        self.retained.next_timeout()
    }

    /// How the ConfigMap that stores the accepted configuration is to be written.
    #[must_use]
    pub fn accepted_write(&self) -> Option<AcceptedWrite> {
        self.accepted.write()
    }

    /// `metadata.uid` of the ConfigMap, by which Events find it.
    #[must_use]
    pub fn config_map_uid(&self) -> Option<String> {
        self.config_map.map().map(|map| map.uid.clone())
    }

    /// The ignored pool that Services name while nothing is in force.
    fn ignored_pool(&self) -> Option<&ObjectKey> {
        match self.accepted.config() {
            Some(_) => None,
            None => self.objects.ignored_pool(),
        }
    }

    /// Whether MetalLB's ConfigMap counts: only as the first configuration, and from then on until
    /// our ConfigMap replaces it. MetalLB ignores that ConfigMap since 0.13, so an outdated one
    /// often lies beside the IPAddressPools, and must not take effect when the pools are deleted.
    fn reads_legacy(&self) -> bool {
        let counts = match self.accepted.config() {
            Some(_) => self.accepted.config_map() == Some(LEGACY_CONFIG_MAP),
            None => self.objects.pools().next().is_none(),
        };
        counts && self.config_map.map().is_none()
    }

    /// The ConfigMap whose text is read.
    fn text_source(&self) -> Option<&Map> {
        if self.reads_legacy() {
            self.legacy.map()
        } else {
            self.config_map.map()
        }
    }

    /// Reads all sources as one, if each is listed and one has changed.
    fn read_changes(&mut self, outputs: &mut Vec<ConfigOutput>) {
        let listed =
            self.config_map.is_listed() && self.legacy.is_listed() && self.objects.are_listed();
        if !listed || !self.changed || (self.leading && !self.accepted.is_listed()) {
            return;
        }
        self.changed = false;
        if !std::mem::replace(&mut self.read, true) {
            if let Err(faults) = self.accepted.adopt() {
                outputs.push(ConfigOutput::Log(ConfigLog::Unreadable(faults)));
            }
            self.retained.adopt(&self.accepted, &self.objects, self.now);
        }
        let state = self.state(outputs);
        if self.accepted.config().is_none()
            && let Some(api) = api_pool::api_address(&self.namespaces)
        {
            self.accept(&api.alone, API_ADDRESS_ALONE.to_owned(), outputs);
        }
        if self.leading {
            let superseded = self.legacy.map().filter(|_| !self.reads_legacy());
            let superseded = superseded
                .map(|map| map.notice("ConfigWarning", advice::superseded(&self.namespaces.own)));
            let notices = self.missing(&state).into_iter().chain(superseded);
            outputs.extend(notices.map(ConfigOutput::Notice));
        }
        outputs.push(ConfigOutput::State(state));
    }

    fn state(&mut self, outputs: &mut Vec<ConfigOutput>) -> ConfigState {
        let text = match self.text_source().map(|map| &map.text) {
            Some(Ok(text)) => Some(text.clone()),
            Some(Err(why)) => return self.rejected(Faults::whole(why), outputs),
            None => match self.without_text(outputs) {
                Some(state) => return state,
                None => None,
            },
        };
        let objects = self.objects.to_read();
        match load(&Sources { text, objects }) {
            Ok(mut loaded) => {
                if let Some(in_force) = self.accepted.config() {
                    let lost = self.bgp_crds.lost(&self.accepted, &loaded.config);
                    if !lost.is_empty() {
                        return self.rejected_for(&lost, outputs);
                    }
                    let config = &mut loaded.config;
                    let written = config.pools.clone();
                    self.retained.add(config, in_force, self.now);
                    if loaded.implies_advertisement {
                        let silent = implied::narrow(config, &written, in_force, &self.objects);
                        loaded.warnings.extend(silent);
                    }
                }
                if let Err(faults) = api_pool::add(&mut loaded.config, &self.namespaces) {
                    return self.rejected(faults, outputs);
                }
                for warning in loaded.warnings {
                    outputs.extend(self.notice(&warning, "ConfigWarning"));
                    outputs.push(ConfigOutput::Log(ConfigLog::Warning(warning)));
                }
                self.accept(&loaded.config, self.made_from(), outputs);
                ConfigState::Valid(loaded.config)
            }
            Err(faults) => self.rejected(faults, outputs),
        }
    }

    fn accept(&mut self, config: &Config, made_from: String, outputs: &mut Vec<ConfigOutput>) {
        if let Err(error) = self.accepted.accept(config, made_from) {
            outputs.push(ConfigOutput::Log(ConfigLog::Unwritable(error.to_string())));
        }
    }

    /// The state where no ConfigMap has a text; `None` if the objects are the configuration.
    fn without_text(&self, outputs: &mut Vec<ConfigOutput>) -> Option<ConfigState> {
        let lacks_pools = self.objects.pools().next().is_none();
        let Some(in_force) = self.accepted.config() else {
            let why = advice::unread(&self.namespaces, self.ignored_pool(), &self.legacy);
            let state = why.map_or(ConfigState::Absent(None), ConfigState::Unread);
            return lacks_pools.then_some(state);
        };
        if self.reads_legacy() && matches!(self.legacy, MapState::Forbidden) {
            let why = advice::forbidden(&self.namespaces.metallb);
            return Some(self.rejected(Faults::whole(why), outputs));
        }
        // An administrator who deletes the last object wants its pool gone. A missing ConfigMap is
        // more likely an accident, as are resources that the API server does not serve.
        let is_accident = self.accepted.config_map().is_some() || !self.objects.pools_served;
        (lacks_pools && is_accident).then(|| ConfigState::Absent(Some(in_force.clone())))
    }

    fn rejected(&self, faults: Faults, outputs: &mut Vec<ConfigOutput>) -> ConfigState {
        // The engine reports all faults together at our own ConfigMap.
        let elsewhere = faults
            .iter()
            .filter(|fault| self.reads_legacy() || self.objects.owner(fault).is_some());
        outputs.extend(elsewhere.filter_map(|fault| self.notice(fault, "ConfigInvalid")));
        ConfigState::Invalid(InvalidConfig {
            uid: self.config_map_uid().unwrap_or_default(),
            faults,
            in_force: self.accepted.config().cloned(),
        })
    }

    /// The state while these BGP objects are gone together with their CRD.
    fn rejected_for(&self, lost: &[String], outputs: &mut Vec<ConfigOutput>) -> ConfigState {
        let why = advice::lost_routes(lost, &self.namespaces.metallb);
        let notice = self.missing_notice(format!("Configuration missing: {why}"));
        outputs.extend(notice.map(ConfigOutput::Notice));
        self.rejected(Faults::whole(why), outputs)
    }

    fn made_from(&self) -> String {
        let map = self.text_source();
        let map = map.map(|map| format!("ConfigMap/{}@{}", map.name, map.version));
        let objects = self.objects.iter().map(|entry| {
            let Object { kind, name, .. } = &entry.object;
            format!("{kind}/{name}@{}", entry.generation)
        });
        let retained = self.retained.record(&self.objects);
        let crds = self.bgp_crds.record(&self.objects);
        accepted::made_from(map.into_iter().chain(retained).chain(crds).chain(objects))
    }

    /// Reports that sources of the configuration in force are missing.
    fn missing(&self, state: &ConfigState) -> Option<ConfigNotice> {
        let orphaned = advice::orphaned(&self.retained.orphans(), &self.namespaces.metallb);
        let note = orphaned
            .or_else(|| matches!(state, ConfigState::Absent(Some(_))).then(advice::deleted))?;
        self.missing_notice(note)
    }

    fn missing_notice(&self, note: String) -> Option<ConfigNotice> {
        let uid = self.accepted.uid()?;
        Some(ConfigNotice {
            kind: "ConfigMap",
            namespace: self.namespaces.own.clone(),
            name: ACCEPTED_CONFIG_MAP.to_owned(),
            uid: uid.to_owned(),
            reason: "ConfigMissing",
            note,
        })
    }

    fn ignored_namespace(&self, object: ConfigObject) -> Option<ConfigOutput> {
        let note = format!(
            "Ignored: only objects in namespace {} are read; --metallb-namespace chooses another",
            self.namespaces.metallb
        );
        self.leading.then(|| {
            ConfigOutput::Notice(ConfigNotice {
                kind: object.object.kind.name(),
                namespace: object.namespace,
                name: object.object.name,
                uid: object.uid,
                reason: "IgnoredNamespace",
                note,
            })
        })
    }

    /// An Event at the object with the fault, or else at the ConfigMap.
    fn notice(&self, fault: &Fault, reason: &'static str) -> Option<ConfigOutput> {
        let verdict = match reason {
            "ConfigInvalid" => "Configuration rejected",
            _ => "Configuration warning",
        };
        let note = format!("{verdict}: {fault}");
        let notice = match self.objects.owner(fault) {
            Some(owner) => ConfigNotice {
                kind: owner.object.kind.name(),
                namespace: owner.namespace.clone(),
                name: owner.object.name.clone(),
                uid: owner.uid.clone(),
                reason,
                note,
            },
            None => self.text_source()?.notice(reason, note),
        };
        self.leading.then_some(ConfigOutput::Notice(notice))
    }
}
