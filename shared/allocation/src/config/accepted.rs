//! The active configuration, which is the last valid content of the sources, and the ConfigMap that
//! stores it. Pure.

use ferrolb_core::config::{Config, Faults, write};
use ferrolb_core::names::CONFIG_KEY;
use ferrolb_core::text::and_more;

use super::ConfigMapView;

/// The most bytes of the annotation; the API server allows 256 KiB for all annotations.
const LONGEST: usize = 200_000;

/// The annotation's text while the API server's address is the whole configuration.
pub(super) const API_ADDRESS_ALONE: &str = "--api-address";

/// The wanted ConfigMap. The write succeeds only on the resource version from which it was decided.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AcceptedWrite {
    /// The version to replace; none where the ConfigMap is to be created.
    pub version: Option<String>,
    pub text: String,
    /// What it was made from.
    pub made_from: String,
}

#[derive(Debug)]
struct InForce {
    config: Config,
    text: String,
    made_from: String,
}

/// The ConfigMap as it is.
#[derive(Debug)]
struct Stored {
    uid: String,
    version: Option<String>,
    text: Option<String>,
    made_from: Option<String>,
}

#[derive(Debug, Default)]
pub(super) struct Accepted {
    listed: bool,
    stored: Option<Stored>,
    in_force: Option<InForce>,
}

impl Accepted {
    /// The ConfigMap looks like this now; `None` when it does not exist.
    pub(super) fn stored(&mut self, map: Option<ConfigMapView>) {
        self.listed = true;
        self.stored = map.map(|mut map| Stored {
            uid: map.uid,
            version: map.version,
            made_from: map.made_from,
            text: map.data.remove(CONFIG_KEY),
        });
    }

    /// Whether it is known what is stored.
    pub(super) fn is_listed(&self) -> bool {
        self.listed
    }

    /// Puts what is stored into force where nothing is yet.
    pub(super) fn adopt(&mut self) -> Result<(), Faults> {
        let stored = self.stored.as_ref().filter(|_| self.in_force.is_none());
        let Some((stored, text)) = stored.and_then(|one| Some((one, one.text.as_ref()?))) else {
            return Ok(());
        };
        self.in_force = Some(InForce {
            config: Config::from_accepted(text)?,
            text: text.clone(),
            made_from: stored.made_from.clone().unwrap_or_default(),
        });
        Ok(())
    }

    /// A valid configuration was read; it is in force now.
    pub(super) fn accept(
        &mut self,
        config: &Config,
        made_from: String,
    ) -> Result<(), serde_json::Error> {
        self.in_force = Some(InForce {
            text: write(config)?,
            config: config.clone(),
            made_from,
        });
        Ok(())
    }

    /// The user's configuration that is in force.
    pub(super) fn config(&self) -> Option<&Config> {
        let in_force = self.in_force.as_ref()?;
        (in_force.made_from != API_ADDRESS_ALONE).then_some(&in_force.config)
    }

    /// Name and version of each source of a kind that has a part in what is in force.
    pub(super) fn sources(&self, kind: &'static str) -> impl Iterator<Item = (&str, &str)> {
        let made_from = self.in_force.as_ref().map(|in_force| &*in_force.made_from);
        let parts = made_from.unwrap_or_default().split(' ');
        parts.filter_map(move |part| part.strip_prefix(kind)?.strip_prefix('/')?.split_once('@'))
    }

    /// The name of the ConfigMap whose text has a part in what is in force.
    pub(super) fn config_map(&self) -> Option<&str> {
        self.sources("ConfigMap").next().map(|(name, _)| name)
    }

    /// `metadata.uid` of the ConfigMap that stores it.
    pub(super) fn uid(&self) -> Option<&str> {
        self.stored.as_ref().map(|stored| &*stored.uid)
    }

    /// What to write, if the ConfigMap differs from what is in force.
    pub(super) fn write(&self) -> Option<AcceptedWrite> {
        let in_force = self.in_force.as_ref().filter(|_| self.listed)?;
        let stored = self.stored.as_ref();
        let right = stored.is_some_and(|stored| {
            stored.text.as_ref() == Some(&in_force.text)
                && stored.made_from.as_ref() == Some(&in_force.made_from)
        });
        (!right).then(|| AcceptedWrite {
            version: stored.and_then(|stored| stored.version.clone()),
            text: in_force.text.clone(),
            made_from: in_force.made_from.clone(),
        })
    }
}

/// The annotation's text: each source with its version, the ConfigMap first.
pub(super) fn made_from(sources: impl Iterator<Item = String>) -> String {
    let mut all: Vec<String> = sources.collect();
    let count = all.len();
    let mut length = 0;
    all.retain(|source| {
        length += source.len() + 1;
        length <= LONGEST
    });
    and_more(all.join(" "), (count - all.len()) as u128)
}
