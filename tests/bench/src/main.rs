//! Benchmarks of FerroLB beside its peers. Each bench prints a report; `chaos` and `soak` also fail on a bad result.

mod api_address;
mod bgp;
mod busy;
mod chaos;
mod client;
mod clients;
mod count;
mod executables;
mod failover;
mod figures;
mod ingress;
mod keepalived;
mod lab_lock;
mod load;
mod manifests;
mod members;
mod memory;
mod one_pod;
mod pause;
mod planned;
mod proc;
mod requests;
mod rest;
mod say;
mod scale;
mod scrape;
mod services;
mod soak;
mod stolen;
mod terminating;
mod testbed;
mod vlan;
mod wire;
mod workload;

use std::process::ExitCode;

use clap::{Parser, Subcommand};

/// Measures `FerroLB`. Every bench needs root.
#[derive(Debug, Parser)]
#[command(name = "ferrolb-bench")]
struct Cli {
    #[command(subcommand)]
    what: What,
}

#[derive(Debug, Subcommand)]
enum What {
    /// Interruption of a client when an owner fails.
    Failover(failover::FailoverArgs),
    /// New and kept connections to sites behind Traefik through a power cut or a pause, beside MetalLB.
    Ingress(ingress::IngressArgs),
    /// New and kept connections to a site behind Traefik through reboots, drains and rollouts, beside MetalLB.
    Planned(planned::PlannedArgs),
    /// A speaker's CPU time for one terminating pod, by the number of Services.
    Terminating(terminating::TerminatingArgs),
    /// A Service with one pod through reboots, pauses and rollouts, or replicas through pauses, beside MetalLB.
    OnePod(one_pod::OnePodArgs),
    /// False alarms: a stalled speaker, a paused node and a busy node, beside MetalLB with default and with fast timers.
    Busy(busy::BusyArgs),
    /// A laptop, a phone and a client that never follows, while addresses move; beside MetalLB.
    Clients(clients::ClientsArgs),
    /// A pool on its own network behind a stateful router: connections, downloads and a failover.
    Vlan(vlan::VlanArgs),
    /// Failover of the API server's address, beside keepalived.
    ApiAddress(api_address::ApiAddressArgs),
    /// Route changes, failover, restarts and memory with BGP, beside MetalLB.
    Bgp(bgp::BgpArgs),
    /// CPU, memory, traffic and failover of 3 to 100 speakers, beside MetalLB.
    Rest(rest::RestArgs),
    /// Many Services at once: their creation, rest, a lost link, their deletion.
    Scale(scale::ScaleArgs),
    /// The time of each command of the kubectl plugin, by the number of Services, beside kubectl.
    Plugin(scale::plugin::PluginArgs),
    /// Faults alone and in pairs, and which promises they break.
    Chaos(chaos::ChaosArgs),
    /// One cluster lives through a series of ordinary events; fails if a client is harmed.
    Soak(soak::SoakArgs),
    /// Memory of a speaker, its forwarder and a controller, by the number of Services.
    Memory(memory::MemoryArgs),
}

fn main() -> ExitCode {
    let result = match Cli::parse().what {
        What::Failover(args) => failover::run(&args),
        What::Ingress(args) => ingress::run(&args),
        What::Planned(args) => planned::run(&args),
        What::Terminating(args) => terminating::run(&args),
        What::OnePod(args) => one_pod::run(&args),
        What::Busy(args) => busy::run(&args),
        What::Clients(args) => clients::run(&args),
        What::Vlan(args) => vlan::run(&args),
        What::ApiAddress(args) => api_address::run(&args),
        What::Bgp(args) => bgp::run(&args),
        What::Rest(args) => rest::run(&args),
        What::Scale(args) => scale::run(&args),
        What::Plugin(args) => scale::plugin::run(&args),
        What::Chaos(args) => chaos::run(&args),
        What::Soak(args) => soak::run(&args),
        What::Memory(args) => memory::run(&args),
    };
    if let Err(error) = result {
        say::note(&format!("{error:#}"));
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}
