//! `cargo lab demo`: shows a failover of FerroLB step by step and succeeds only if
//! every step is observed. Here are setup, cleanup and errors; the steps are in
//! `steps`, those of the demo with two web sites in `ingress`.

pub mod ingress;
mod printer;
mod routed;
mod samples;
mod steps;

use std::io::{self, Write};
use std::net::Ipv4Addr;

use ferrolb_core::text::Chain;
use thiserror::Error;

use self::printer::Printer;
use self::samples::Samples;
use crate::clients::probe::ProbeError;
use crate::error::LabError;
use crate::host::progress::Progress;
use crate::lab::{Lab, Options};
use crate::options::Timing;

/// What to demonstrate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Topic {
    /// An address moves when its owner fails.
    Failover,
    /// Two web sites behind one address, found by DNS.
    Ingress,
    /// A router spreads an address over all nodes, and one node fails.
    Bgp,
}

/// The step at which the demo failed, and why.
#[derive(Debug, Error)]
#[error("the demo failed {position}")]
pub struct DemoError {
    /// The step, by number and title.
    position: String,
    #[source]
    cause: StepError,
}

#[derive(Debug, Error)]
pub(crate) enum StepError {
    /// An operation on the lab failed.
    #[error(transparent)]
    Lab(#[from] LabError),
    #[error(transparent)]
    Probe(#[from] ProbeError),
    /// The output could not be written.
    #[error("cannot write the output of the demo")]
    Write(#[from] io::Error),
    /// A pause broke the open connection.
    #[error("the open connection did not survive the pause")]
    ConnectionBroke,
    /// The address is configured on an interface of these nodes.
    #[error("{ip} is configured on an interface of {nodes}, but must not be on any")]
    OnInterface { ip: Ipv4Addr, nodes: String },
}

impl DemoError {
    fn at(position: &str, cause: StepError) -> Self {
        Self {
            position: position.to_owned(),
            cause,
        }
    }

    /// Whether the user interrupted it.
    fn is_interrupt(&self) -> bool {
        matches!(self.cause, StepError::Lab(LabError::Interrupted))
    }

    /// The error, its causes, and where to look next.
    #[must_use]
    pub fn sentence(&self) -> String {
        Chain(self).to_string()
            + "\nTo investigate: cargo lab status; cargo lab logs controller (or speaker-1, speaker-2, …); \
                  cargo lab kubectl get events -A. To remove the lab: cargo lab down."
    }
}

/// `lab demo`: starts the lab if it is down, runs the steps with output on `out`, and
/// stops the lab if it started it. In a lab that was up, the samples stay, so that there is
/// something to try. After a failure the lab stays up for inspection; after Ctrl-C it does not.
pub fn run(
    lab: &Lab,
    topic: Topic,
    progress: &dyn Progress,
    out: &mut dyn Write,
    colour: bool,
) -> Result<(), DemoError> {
    let was_up = lab.is_up();
    if topic == Topic::Ingress {
        ingress::prepare(progress)
            .map_err(|error| DemoError::at("while building its programs", error.into()))?;
    }
    if !was_up {
        let options = Options {
            timing: Timing::Default,
            ..Options::default()
        };
        lab.up(&options, progress)
            .map_err(|error| DemoError::at("while starting the lab", error.into()))?;
    }
    let result = check_size(lab).and_then(|()| run_steps(lab, topic, was_up, out, colour));
    let stop = !matches!(&result, Err(error) if !error.is_interrupt());
    if !was_up && stop {
        lab.down(progress)
            .map_err(|error| DemoError::at("while stopping the lab", error.into()))?;
    }
    result
}

/// Rejects a lab in which no failover is possible.
fn check_size(lab: &Lab) -> Result<(), DemoError> {
    let rejected = |error: LabError| DemoError::at("before its first step", error.into());
    let options = lab.options().map_err(rejected)?;
    if options.bare || options.nodes < 2 {
        return Err(rejected(LabError::DemoNeedsNodes));
    }
    Ok(())
}

/// Runs the steps of a topic, in a lab that stays up or not.
fn run_steps(
    lab: &Lab,
    topic: Topic,
    stays: bool,
    out: &mut dyn Write,
    colour: bool,
) -> Result<(), DemoError> {
    let mut out = Printer::new(out, colour);
    let result = match topic {
        Topic::Failover => failover(lab, stays, &mut out),
        Topic::Bgp => routed::run(lab, &mut out),
        Topic::Ingress => ingress::run(lab, stays, &mut out),
    };
    result.map_err(|cause| DemoError {
        position: out.position(),
        cause,
    })
}

fn failover(lab: &Lab, stays: bool, out: &mut Printer<'_>) -> Result<(), StepError> {
    let samples = Samples::prepare(lab)?;
    let ip = steps::run(lab, &samples, out)?;
    out.step("The demo succeeded. What to try next")?;
    Ok(out.text(&steps::next(ip, stays))?)
}
