//! Metrics that read the counters of the responder's thread and of gossip when they are scraped.

use std::sync::Arc;

use ferrolb_core::range::Family;
use ferrolb_runtime::metrics::{Metrics, MetricsError};

use crate::gossip::{DropReason, GossipCounters};
use crate::layer2::io::counters::WireCounters;

/// The names of one protocol's frames in metrics and label values.
struct FrameNames {
    received: &'static str,
    sent: &'static str,
    dropped: &'static str,
    request: &'static str,
    reply: &'static str,
    probe: &'static str,
    announcement: &'static str,
}

const ARP: FrameNames = FrameNames {
    received: "ferrolb_speaker_arp_frames_received_total",
    sent: "ferrolb_speaker_arp_frames_sent_total",
    dropped: "ferrolb_speaker_arp_frames_dropped_total",
    request: "request",
    reply: "reply",
    probe: "probe",
    announcement: "gratuitous",
};

const NDP: FrameNames = FrameNames {
    received: "ferrolb_speaker_ndp_frames_received_total",
    sent: "ferrolb_speaker_ndp_frames_sent_total",
    dropped: "ferrolb_speaker_ndp_frames_dropped_total",
    request: "solicitation",
    reply: "advertisement",
    probe: "solicitation",
    announcement: "unsolicited_advertisement",
};

/// Registers the counters of the responder's thread.
///
/// # Errors
/// When a name is taken.
pub fn observe_wire(metrics: &Metrics, wire: &Arc<WireCounters>) -> Result<(), MetricsError> {
    observe_frames(metrics, wire, Family::V4, &ARP)?;
    observe_frames(metrics, wire, Family::V6, &NDP)?;
    observe_hellos(metrics, wire)?;
    let counters = wire.clone();
    metrics.observed(
        "ferrolb_speaker_wire_reports_dropped_total",
        "Claims, replies and requests from the LAN that the speaker discarded, by reason",
        "reason",
        move || {
            vec![
                ("limit", counters.claims_thinned.get()),
                ("queue_full", counters.reports_dropped.get()),
            ]
        },
    )
}

fn observe_hellos(metrics: &Metrics, wire: &Arc<WireCounters>) -> Result<(), MetricsError> {
    let counters = wire.clone();
    metrics.observed(
        "ferrolb_speaker_hellos_total",
        "Hellos between speakers on the LAN, by kind",
        "kind",
        move || {
            let hello = &counters.hello;
            vec![
                ("request_sent", hello.requests_sent.get()),
                ("request_received", hello.requests.get()),
                ("answer_sent", hello.answers_sent.get()),
                ("answer_received", hello.answers.get()),
            ]
        },
    )?;
    let counters = wire.clone();
    metrics.observed(
        "ferrolb_speaker_hellos_dropped_total",
        "Hellos dropped on receipt or on sending, by reason",
        "reason",
        move || {
            let hello = &counters.hello;
            vec![
                ("mute", hello.dropped_mute.get()),
                ("refused", hello.refused.get()),
                ("repeated", hello.repeated.get()),
                ("send_error", hello.send_errors.get()),
                ("overflow", hello.overflowed.get()),
            ]
        },
    )
}

fn observe_frames(
    metrics: &Metrics,
    wire: &Arc<WireCounters>,
    family: Family,
    names: &'static FrameNames,
) -> Result<(), MetricsError> {
    let counters = wire.clone();
    metrics.observed(
        names.received,
        "Requests received for owned IPs, by kind",
        "kind",
        move || vec![(names.request, counters.of(family).requests.get())],
    )?;
    let counters = wire.clone();
    metrics.observed(names.sent, "Frames sent, by kind", "kind", move || {
        let counters = counters.of(family);
        vec![
            (names.reply, counters.answers.get()),
            (names.probe, counters.probes_sent.get()),
            (names.announcement, counters.announcements_sent.get()),
        ]
    })?;
    let counters = wire.clone();
    metrics.observed(
        names.dropped,
        "Frames dropped on receipt or on sending, by reason",
        "reason",
        move || {
            let counters = counters.of(family);
            vec![
                ("mute", counters.dropped_mute.get()),
                ("malformed", counters.malformed.get()),
                ("send_error", counters.send_errors.get()),
                ("overflow", counters.overflowed.get()),
            ]
        },
    )
}

/// Registers the counters of gossip.
///
/// # Errors
/// When a name is taken.
pub fn observe_gossip(metrics: &Metrics, gossip: &Arc<GossipCounters>) -> Result<(), MetricsError> {
    let counters = gossip.clone();
    metrics.observed(
        "ferrolb_speaker_gossip_datagrams_total",
        "Gossip datagrams, by direction; those received include dropped ones",
        "direction",
        move || {
            vec![
                ("sent", counters.datagrams_sent()),
                ("received", counters.datagrams_received()),
            ]
        },
    )?;
    let counters = gossip.clone();
    metrics.observed(
        "ferrolb_speaker_gossip_bytes_total",
        "UDP payload bytes of gossip, by direction",
        "direction",
        move || {
            vec![
                ("sent", counters.bytes_sent()),
                ("received", counters.bytes_received()),
            ]
        },
    )?;
    let counters = gossip.clone();
    metrics.observed(
        "ferrolb_speaker_gossip_datagrams_dropped_total",
        "Gossip datagrams that were not sent, not received or not accepted, by reason",
        "reason",
        move || {
            let dropped = DropReason::ALL.map(|reason| (reason.label(), counters.dropped(reason)));
            let errors = [
                ("send_error", counters.send_errors()),
                ("receive_error", counters.receive_errors()),
            ];
            dropped.into_iter().chain(errors).collect()
        },
    )
}
