//! Passes each packet to the node that has its connection, for keep and spread.

pub(crate) mod adopted_flows;
pub(crate) mod closed_flows;
pub(crate) mod elements;
pub(crate) mod plan;
mod read;
pub(crate) mod rules;
pub(crate) mod untranslated_flows;
