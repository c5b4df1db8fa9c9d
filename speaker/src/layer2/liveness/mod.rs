//! Failure detection on the LAN, in the manner of BFD (RFC 5880). Begin with `life`, which decides; the other modules
//! gather its evidence. Pure.
//!
//! Gossip shows that a peer's process runs. It does not show that the peer's LAN port works,
//! because gossip often uses another network. So we probe peers on the LAN itself.
//!
//! | module | job |
//! | --- | --- |
//! | `life`, `lives` | the transition table of a peer, and the records that follow it |
//! | `signs` | joins the evidence about one peer |
//! | `targets` | chooses the peers to probe, and the role of each |
//! | `table` | stores the hellos and the checks of each speaker's port |
//! | `session` | schedules the probes to one peer and counts its misses |
//! | `method` | chooses the frames of a probe: hello, hello in ARP, or ARP/NDP request |
//! | `state` | says whether a peer replies to hellos |
//! | `paths`, `rounds` | detect a peer that fails on only one of several links |
//! | `restart` | tells a speaker that has exited from a node that has failed |
//! | `shutdown` | finds nodes whose kubelet has gone with their speaker |
//! | `silence` | finds nodes whose kernel is silent on every path, for detours and marks |
//! | `link_health` | tracks whether our own links work |
//! | `monitor` | takes replies and time, returns probes and transitions |
//! | `timers` | all intervals and thresholds |

pub mod life;
mod link_health;
pub mod lives;
pub mod method;
pub mod monitor;
mod paths;
pub mod restart;
mod rounds;
pub mod session;
pub mod shutdown;
pub mod signs;
pub mod silence;
pub mod state;
pub mod table;
pub mod targets;
pub mod timers;
