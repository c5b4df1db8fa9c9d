//! Compares each Service's addresses and announcement before and after a change. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ferrolb_allocation::forecast::Forecast;
use ferrolb_allocation::service::{ConditionStatus, ServiceView};
use ferrolb_core::config::Config;
use ferrolb_core::key::ObjectKey;
use ferrolb_core::selector::{LabelSelector, admits};

use crate::checks::config::amount;
use crate::model::objects::Node;
use crate::report::Section;
use crate::report::cell::Cell;
use crate::report::finding::Level;

/// The cluster at one time.
pub(super) struct State<'a> {
    pub(super) config: Option<&'a Config>,
    pub(super) services: &'a BTreeMap<ObjectKey, ServiceView>,
    pub(super) nodes: &'a [Node],
}

/// The protocols that announce each of a Service's addresses.
type Announcement = BTreeSet<&'static str>;

impl State<'_> {
    fn addresses(&self, key: &ObjectKey) -> &[IpAddr] {
        self.services
            .get(key)
            .map_or_default(|view| &view.status[..])
    }

    /// An advertisement counts if it selects the pool, the Service and any node.
    fn announcement(&self, key: &ObjectKey, ip: IpAddr) -> Announcement {
        let (Some(config), Some(view)) = (self.config, self.services.get(key)) else {
            return Announcement::new();
        };
        let (pool, labels) = (config.pool_of(ip), view.labels.unpack());
        let has_node = |selectors: &[LabelSelector]| {
            self.nodes
                .iter()
                .any(|node| admits(selectors, &node.view.labels))
        };
        let layer_2 = config.l2_advertisements.iter().any(|ad| {
            pool.is_some_and(|pool| ad.pools.selects(pool))
                && admits(&ad.service_selectors, &labels)
                && has_node(&ad.node_selectors)
        });
        let bgp = config
            .bgp_advertisements(ip, &labels)
            .any(|(_, ad)| has_node(&ad.node_selectors));
        let protocols = [
            layer_2.then_some("L2"),
            (bgp && !config.bgp.peers.is_empty()).then_some("BGP"),
        ];
        protocols.into_iter().flatten().collect()
    }

    fn announcements(&self, key: &ObjectKey) -> Announcement {
        self.addresses(key)
            .iter()
            .flat_map(|ip| self.announcement(key, *ip))
            .collect()
    }

    /// Why the Service does not get what it asks for.
    fn refusal(&self, key: &ObjectKey) -> Option<&str> {
        let shown = self.services.get(key)?.allocated.as_ref()?;
        (shown.status != ConditionStatus::True).then_some(&shown.message)
    }
}

/// What would happen to a Service, the gravest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Effect {
    LosesAddress,
    ChangesAddress,
    LosesAnnouncement,
    Refused,
    GainsAddress,
    GainsAnnouncement,
}

impl Effect {
    fn of(key: &ObjectKey, before: &State<'_>, after: &State<'_>) -> Option<Self> {
        let (old, new) = (before.addresses(key), after.addresses(key));
        let compare = |from: &State<'_>, to: &State<'_>| {
            old.iter().any(|ip| {
                !from
                    .announcement(key, *ip)
                    .is_subset(&to.announcement(key, *ip))
            })
        };
        Some(if old.iter().any(|ip| !new.contains(ip)) {
            if new.len() < old.len() {
                Self::LosesAddress
            } else {
                Self::ChangesAddress
            }
        } else if compare(before, after) {
            Self::LosesAnnouncement
        } else if after.refusal(key).is_some() && before.refusal(key).is_none() {
            Self::Refused
        } else if new.len() > old.len() {
            Self::GainsAddress
        } else {
            return compare(after, before).then_some(Self::GainsAnnouncement);
        })
    }

    fn name_and_level(self) -> (&'static str, Level) {
        match self {
            Self::LosesAddress => ("LosesAddress", Level::Problem),
            Self::ChangesAddress => ("ChangesAddress", Level::Problem),
            Self::LosesAnnouncement => ("LosesAnnouncement", Level::Problem),
            Self::Refused => ("Refused", Level::Warning),
            Self::GainsAddress => ("GainsAddress", Level::Ok),
            Self::GainsAnnouncement => ("GainsAnnouncement", Level::Ok),
        }
    }
}

/// One row for each affected Service, and the worst level.
pub(super) fn table(
    before: &State<'_>,
    after: &State<'_>,
    forecast: &Forecast,
) -> (Section, Level) {
    let keys = BTreeSet::from_iter(before.services.keys().chain(after.services.keys()));
    let mut effects = Vec::from_iter(
        keys.into_iter()
            .filter_map(|key| Some((Effect::of(key, before, after)?, key))),
    );
    effects.sort();
    let levels = effects.iter().map(|(effect, _)| effect.name_and_level().1);
    let worst = levels.fold(Level::Ok, Level::max);
    let rows = effects.into_iter().map(|(effect, key)| {
        let (name, level) = effect.name_and_level();
        [
            Cell::text(&key.namespace),
            Cell::text(&key.name),
            Cell::text(name).at(level),
            Cell::list(before.addresses(key)),
            Cell::list(after.addresses(key)),
            Cell::list(after.announcements(key)),
            Cell::text(reason(effect, key, after, forecast)),
        ]
    });
    let columns = [
        "namespace",
        "name",
        "change",
        "before",
        "after",
        "protocols",
        "reason",
    ];
    (Section::table("changes", columns, 7, rows), worst)
}

fn reason(effect: Effect, key: &ObjectKey, after: &State<'_>, forecast: &Forecast) -> String {
    let released = forecast
        .released(key)
        .iter()
        .filter(|released| !after.addresses(key).contains(&released.ip));
    let causes = Vec::from_iter(
        released
            .map(ToString::to_string)
            .chain(after.refusal(key).map(str::to_owned)),
    );
    match (effect, after.services.get(key)) {
        (_, None) => "The Service is deleted".to_owned(),
        (_, Some(view)) if !view.load_balancer => {
            "The Service is no longer of type LoadBalancer".to_owned()
        }
        (Effect::LosesAnnouncement, _) => {
            "No advertisement of a former protocol selects the pool, the Service and a node"
                .to_owned()
        }
        (Effect::GainsAnnouncement, _) => "An advertisement selects the Service".to_owned(),
        (_, Some(view)) if causes.is_empty() => view
            .allocated
            .as_ref()
            .map_or_default(|shown| shown.message.clone()),
        _ => causes.join(". "),
    }
}

pub(super) fn pools(forecast: &Forecast) -> Section {
    let count = |digits: &str| Cell::new(amount(digits), digits.into());
    let rows = forecast.pools().into_iter().map(|pool| {
        [
            Cell::text(&pool.name),
            Cell::text(&pool.family),
            count(&pool.used),
            count(&pool.withheld),
            count(&pool.free),
        ]
    });
    Section::table(
        "pools",
        ["pool", "family", "used", "withheld", "free"],
        5,
        rows,
    )
}
