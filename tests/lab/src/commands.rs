//! The work behind the commands of `cargo lab`.

pub(crate) mod components;
pub(crate) mod down;
pub(crate) mod env_file;
pub(crate) mod faults;
pub(crate) mod logs;
pub(crate) mod up;
