//! Decides which BGP passwords the controller hands to `ferrolb-bgp`. Pure.

use ferrolb_core::bgp::{Password, QUOTABLE, is_quotable};
use ferrolb_core::config::{Bgp, BgpPeer};

use crate::reconcile::{ConfigState, InvalidConfig};

/// The BGP peers of the configuration in force.
pub enum Peers {
    /// No configuration is in force, or the stored one has no BGP.
    Unused,
    /// A stored configuration with BGP is in force. It has no inline passwords, so the Secret must stay.
    Stored,
    /// The sources are valid, and have this BGP configuration.
    Valid(Bgp),
}

impl Peers {
    #[must_use]
    pub fn of(state: &ConfigState) -> Self {
        match state {
            ConfigState::Valid(config) => Self::Valid(config.bgp.clone()),
            ConfigState::Absent(Some(config))
            | ConfigState::Invalid(InvalidConfig {
                in_force: Some(config),
                ..
            }) if config.bgp != Bgp::default() => Self::Stored,
            _ => Self::Unused,
        }
    }

    /// Whether the configuration has any BGP resource.
    #[must_use]
    pub fn are_used(&self) -> bool {
        match self {
            Self::Unused => false,
            Self::Stored => true,
            Self::Valid(bgp) => *bgp != Bgp::default(),
        }
    }
}

/// The password of a peer, and the problem to report. `of_secret` is the result of reading its
/// `passwordSecret`. After a problem the session keeps the password that it had `before`.
#[must_use]
pub fn password(
    peer: &BgpPeer,
    of_secret: Option<Result<String, String>>,
    before: Option<&Password>,
) -> (Password, Option<String>) {
    let problem = match of_secret.or(peer.password.clone().map(Ok)) {
        None => return (Password::Unset, None),
        Some(Ok(text)) if is_quotable(&text) => return (Password::Set(text), None),
        Some(Ok(_)) => format!("the password {QUOTABLE}"),
        Some(Err(problem)) => problem,
    };
    let kept = before
        .filter(|password| matches!(password, Password::Set(_)))
        .cloned();
    (
        kept.unwrap_or_else(|| Password::Unavailable(problem.clone())),
        Some(problem),
    )
}

#[cfg(test)]
mod tests {
    use ferrolb_core::config::Config;

    use super::*;

    #[test]
    fn a_lost_secret_keeps_the_password_and_never_removes_it() {
        let text =
            "{pools: [], bgpPeers: [{name: p, myASN: 1, peerASN: 2, peerAddress: 10.0.0.1}]}";
        let config = Config::from_yaml(text).unwrap();
        let (old, problem) = (Password::Set("old".to_owned()), "gone".to_owned());
        let after = |before| {
            password(
                &config.bgp.peers[0],
                Some(Err(problem.clone())),
                Some(before),
            )
            .0
        };
        assert_eq!(after(&old), old);
        assert_eq!(
            after(&Password::Unset),
            Password::Unavailable(problem.clone())
        );
        assert!(matches!(
            Peers::of(&ConfigState::Absent(Some(config))),
            Peers::Stored
        ));
    }
}
