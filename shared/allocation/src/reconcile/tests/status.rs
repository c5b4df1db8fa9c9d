//! Makes the messages of conditions unreadable, because no decision may depend on them.

use crate::service::ServiceView;

pub(super) fn garble_messages(view: &mut ServiceView) {
    for condition in view.allocated.iter_mut().chain(&mut view.announced) {
        "Twas brillig; and the slithy toves".clone_into(&mut condition.message);
    }
}
