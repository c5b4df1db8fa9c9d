//! Which Services an installation serves, by `spec.loadBalancerClass`. Pure.

/// The class of the Service `ferrolb-api`, which every installation serves. The class keeps other load
/// balancers away from the API server's port.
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

    /// Whether a Service with this `spec.loadBalancerClass` is served.
    #[must_use]
    pub fn serve(&self, class: Option<&str>) -> bool {
        let is_default = class.is_none() && matches!(self, Self::AndUnset(_));
        is_default || class == self.name() || class == Some(API_CLASS)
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

#[cfg(test)]
mod tests {
    use super::Classes;

    #[test]
    fn default_class_adds_services_without_a_class() {
        let served = |classes: Classes| {
            [None, Some("ours"), Some("other")].map(|class| classes.serve(class))
        };
        assert_eq!(served(Classes::Unset), [true, false, false]);
        assert_eq!(served(Classes::Only("ours".into())), [false, true, false]);
        assert_eq!(
            served(Classes::AndUnset("ours".into())),
            [true, true, false]
        );
    }
}
