//! What the speaker reports to the cluster: Events and `ServiceL2Status`
//! objects. All of it is pure except `l2_status::publisher`, which talks to the API server,
//! and `networks`, which follows the links.

pub mod events;
pub mod ip_warnings;
pub mod l2_status;
pub mod layout;
pub mod networks;
pub mod serving;
pub mod sharing;
pub mod table_answers;
pub mod unannounced;
pub mod unheard;
