//! Which version of FerroLB this is, and from which commit it was built.

use std::sync::LazyLock;

/// The version of the workspace.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The commit, if the build has set the variable, as `cargo xtask images` does.
pub const COMMIT: Option<&str> = option_env!("FERROLB_COMMIT");

/// Both, as `--version` prints them.
#[must_use]
pub fn text() -> &'static str {
    static TEXT: LazyLock<String> = LazyLock::new(|| match COMMIT {
        Some(commit) => format!("{VERSION} ({commit})"),
        None => VERSION.to_owned(),
    });
    &TEXT
}
