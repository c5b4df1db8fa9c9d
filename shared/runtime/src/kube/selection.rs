//! Which objects a watch selects, and the parameters of its requests. Pure.

use kube::api::{ListParams, WatchParams};

/// Objects in one page of a list.
const PAGE: u32 = 500;

/// After this many seconds the API server ends a watch and it is started again, so
/// that a server that hangs is noticed.
pub(super) const WATCH_SECONDS: u32 = 60;

/// Which objects a watch selects.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Selection {
    labels: Option<String>,
    fields: Option<String>,
    /// Only some API servers know the field.
    narrower: Option<String>,
    /// The oldest resource version that a list may have; none for a consistent read.
    oldest_version: Option<String>,
}

impl Selection {
    /// All objects of the kind.
    #[must_use]
    pub fn all() -> Self {
        Self::default()
    }

    /// Selects objects by label.
    #[must_use]
    pub fn labels(mut self, selector: &str) -> Self {
        self.labels = Some(selector.to_owned());
        self
    }

    /// Selects objects by field.
    #[must_use]
    pub fn fields(mut self, selector: &str) -> Self {
        self.fields = Some(selector.to_owned());
        self
    }

    /// Selects objects by field if the API server supports these fields. An older server sends all
    /// objects, so the consumer must check the fields too.
    #[must_use]
    pub fn fields_if_supported(mut self, selector: &str) -> Self {
        self.narrower = Some(selector.to_owned());
        self
    }

    /// Lists from the API server's cache, which does not wait for etcd but may lag behind it.
    #[must_use]
    pub fn cached(mut self) -> Self {
        self.oldest_version = Some("0".to_owned());
        self
    }

    /// Does without the fields that only some API servers know; whether there were any.
    pub(super) fn widen(&mut self) -> bool {
        self.narrower.take().is_some()
    }

    /// For a page of a list.
    pub(super) fn list_params(&self, continue_token: Option<String>) -> ListParams {
        ListParams {
            label_selector: self.labels.clone(),
            field_selector: self.all_fields(),
            // The cache has no pages, and kube drops the version from a request with a limit.
            limit: self.oldest_version.is_none().then_some(PAGE),
            resource_version: self.oldest_version.clone(),
            continue_token,
            ..ListParams::default()
        }
    }

    pub(super) fn watch_params(&self) -> WatchParams {
        WatchParams {
            label_selector: self.labels.clone(),
            field_selector: self.all_fields(),
            timeout: Some(WATCH_SECONDS),
            bookmarks: true,
            send_initial_events: false,
        }
    }

    fn all_fields(&self) -> Option<String> {
        let selectors = self.fields.iter().chain(&self.narrower);
        let joined = selectors.cloned().collect::<Vec<_>>().join(",");
        (!joined.is_empty()).then_some(joined)
    }
}

#[cfg(test)]
mod tests {
    use super::Selection;

    #[test]
    fn only_the_fields_that_a_server_may_not_know_are_given_up() {
        let mut selection = Selection::all()
            .fields("metadata.name=web")
            .fields_if_supported("spec.type=LoadBalancer");
        let fields = |selection: &Selection| selection.watch_params().field_selector;
        let both = "metadata.name=web,spec.type=LoadBalancer";
        assert_eq!(fields(&selection).as_deref(), Some(both));
        assert!(selection.widen());
        assert_eq!(fields(&selection).as_deref(), Some("metadata.name=web"));
        assert!(!selection.widen());
        assert_eq!(fields(&Selection::all()), None);
    }
}
