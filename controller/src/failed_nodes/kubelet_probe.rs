//! Decides what the controller's own probe of a node proves.
//!
//! A NetworkPolicy or a firewall can drop or reject the probe, which looks like a dead node or a live
//! kernel. So the controller probes healthy nodes as a control.

/// How a connection to a node's kubelet port ended, from the weakest sign of life to the strongest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reply {
    /// Nothing came back.
    None,
    /// The node's kernel or a filter refused the connection.
    Refused,
    /// The connection was established.
    Accepted,
}

/// The result of the controller's latest probe of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KubeletReply {
    /// The node's kernel accepted or refused a connection.
    Replied,
    /// The node did not reply.
    Silent,
    /// The probe of a healthy node failed in the same way, so the probe proves nothing.
    Blocked,
}

impl KubeletReply {
    /// One control that fails is enough, because many network plugins never block a pod's own node.
    #[must_use]
    pub fn judge(suspect: Reply, controls: &[Reply]) -> Self {
        match suspect {
            Reply::None | Reply::Refused if controls.contains(&suspect) => Self::Blocked,
            Reply::None => Self::Silent,
            Reply::Refused | Reply::Accepted => Self::Replied,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::KubeletReply;
    use super::Reply::{Accepted, None, Refused};

    #[test]
    fn probe_counts_only_if_healthy_nodes_reply_differently() {
        for (suspect, control, expected) in [
            (None, Accepted, KubeletReply::Silent),
            (None, Refused, KubeletReply::Silent),
            (None, None, KubeletReply::Blocked),
            (Refused, Accepted, KubeletReply::Replied),
            (Refused, None, KubeletReply::Replied),
            (Refused, Refused, KubeletReply::Blocked),
            (Accepted, Accepted, KubeletReply::Replied),
        ] {
            let judged = KubeletReply::judge(suspect, &[Accepted, control]);
            assert_eq!(judged, expected, "{suspect:?}, {control:?}");
        }
    }
}
