//! Which Services an installation serves, by `spec.loadBalancerClass`. Pure.

use crate::key::ObjectKey;
use crate::names::{API_SERVICE, NAMESPACE};

/// The class of the Service `ferrolb-api`. It keeps other load balancers away from the API server's port.
pub const API_CLASS: &str = "ferrolb.io/api-server";

/// The classes that are served.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Classes {
    /// Services without a class.
    #[default]
    Unset,
    /// Services of this class.
    Only(String),
    /// Services of this class, and Services without a class.
    AndUnset(String),
}

impl Classes {
    /// From `--load-balancer-class` and `--default-class`. An empty name counts as no class.
    #[must_use]
    pub fn new(name: &str, is_default: bool) -> Self {
        match name {
            "" => Self::Unset,
            _ if is_default => Self::AndUnset(name.to_owned()),
            _ => Self::Only(name.to_owned()),
        }
    }

    /// Whether Services without a class are served.
    #[must_use]
    pub const fn includes_unset(&self) -> bool {
        matches!(self, Self::Unset | Self::AndUnset(_))
    }

    /// The name of the installation's class.
    #[must_use]
    pub fn name(&self) -> Option<&str> {
        match self {
            Self::Unset => None,
            Self::Only(name) | Self::AndUnset(name) => Some(name),
        }
    }
}

/// One of possibly several installations in a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Installation {
    pub classes: Classes,
    /// The installation's own Service `ferrolb-api`.
    api_service: ObjectKey,
}

impl Installation {
    #[must_use]
    pub fn new(namespace: &str, classes: Classes) -> Self {
        Self {
            classes,
            api_service: ObjectKey::new(namespace, API_SERVICE),
        }
    }

    /// Whether the installation serves a Service with this `spec.loadBalancerClass`. All installations
    /// share [`API_CLASS`], so each serves only its own Service of that class.
    #[must_use]
    pub fn serves(&self, service: &ObjectKey, class: Option<&str>) -> bool {
        match class {
            None => self.classes.includes_unset(),
            Some(_) if class == self.classes.name() => true,
            Some(API_CLASS) => *service == self.api_service,
            Some(_) => false,
        }
    }
}

impl Default for Installation {
    fn default() -> Self {
        Self::new(NAMESPACE, Classes::Unset)
    }
}

#[cfg(test)]
mod tests {
    use super::{API_CLASS, Classes, Installation, ObjectKey};

    #[test]
    fn the_api_servers_class_is_served_only_for_the_own_service() {
        let services = [
            ("own", "ferrolb-api"),
            ("other", "ferrolb-api"),
            ("own", "web"),
        ];
        let services = services.map(|(namespace, name)| ObjectKey::new(namespace, name));
        for (classes, expected) in [
            (Classes::Unset, [true, false, false]),
            (Classes::Only("ours".into()), [true, false, false]),
            (Classes::AndUnset("ours".into()), [true, false, false]),
            (Classes::Only(API_CLASS.into()), [true, true, true]),
        ] {
            let installation = Installation::new("own", classes);
            let serves = |service| installation.serves(service, Some(API_CLASS));
            assert_eq!(
                services.each_ref().map(serves),
                expected,
                "{installation:?}"
            );
        }
    }

    #[test]
    fn default_class_adds_services_without_a_class() {
        let web = ObjectKey::new("shop", "web");
        let served = |classes| {
            let installation = Installation::new("own", classes);
            [None, Some("ours"), Some("other")].map(|class| installation.serves(&web, class))
        };
        assert_eq!(served(Classes::Unset), [true, false, false]);
        assert_eq!(served(Classes::Only("ours".into())), [false, true, false]);
        assert_eq!(
            served(Classes::AndUnset("ours".into())),
            [true, true, false]
        );
    }
}
