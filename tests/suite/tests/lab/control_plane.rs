//! Tests of API servers and etcd that fail, hang or are restored.

pub(crate) mod api_address;
pub(crate) mod restore;
pub(crate) mod servers;
pub(crate) mod stale_view;
