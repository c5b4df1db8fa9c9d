//! Benchmarks: how fast addresses are assigned, how long a failed owner interrupts
//! clients, what survives restarts and upgrades, how fast ARP is answered, also in a flood,
//! what an idle speaker uses, and whether a busy, lossy LAN causes needless takeovers. Each
//! prints a report; `chaos`, `soak` and some rows of `restart` fail if a promise is broken.

mod answers;
mod api_address;
mod assign;
mod bgp;
mod busy;
mod busy_node;
mod chaos;
mod cli;
mod client;
mod count;
mod engine;
mod failover;
mod figures;
mod flood;
mod forwarding;
mod gossip;
mod keepalived;
mod lab_lock;
mod manifests;
mod members;
mod memory;
mod pause;
mod pauses;
mod proc;
mod requests;
mod rest;
mod restart;
mod say;
mod scale;
mod scrape;
mod server_restarts;
mod services;
mod soak;
mod stolen;
mod testbed;
mod wire;
mod workload;

use std::process::ExitCode;

use clap::{Parser, Subcommand};

/// Measures `FerroLB`.
#[derive(Debug, Parser)]
#[command(name = "ferrolb-bench")]
#[command(after_help = "`make bench NAME=cilium` times a failover beside Cilium's own (root).")]
struct Cli {
    #[command(subcommand)]
    what: What,
}

#[derive(Debug, Subcommand)]
enum What {
    /// Addresses assigned per second, compared with the API server alone.
    Assign(assign::AssignArgs),
    /// Interruption of a client when an owner fails (root).
    Failover(failover::FailoverArgs),
    /// Failed requests to a default Service when a node fails (root).
    Requests(requests::RequestsArgs),
    /// Broken connections and failed requests when a node is away for a moment, beside MetalLB (root).
    Pauses(pauses::PausesArgs),
    /// Failed requests and moves while three servers are drained and restarted in turn, beside MetalLB (root).
    ServerRestarts(server_restarts::ServerRestartsArgs),
    /// Failover of the API server's address, beside keepalived (root).
    ApiAddress(api_address::ApiAddressArgs),
    /// Route changes, failover, restarts and memory with BGP, beside MetalLB (root).
    Bgp(bgp::BgpArgs),
    /// Broken connections, throughput and round trips with forwarding off and on (root).
    Forwarding(forwarding::ForwardingArgs),
    /// Latency and rate of ARP answers (root).
    Answers(answers::AnswersArgs),
    /// ARP answers while a stranger floods the LAN (root).
    Flood(flood::FloodArgs),
    /// CPU, memory, traffic and failover of 3 to 100 speakers, beside MetalLB (root).
    Rest(rest::RestArgs),
    /// Stalls of a speaker on a node full of busy pods (root).
    BusyNode(busy_node::BusyNodeArgs),
    /// What clients notice of restarts, upgrades and reboots (root).
    Restart(restart::RestartArgs),
    /// Many Services at once: their creation, rest, a lost link, their deletion (root).
    Scale(scale::ScaleArgs),
    /// Faults alone and in pairs, and which promises they break (root).
    Chaos(chaos::ChaosArgs),
    /// Needless takeovers on a busy, lossy LAN (root).
    Soak(soak::SoakArgs),
    /// Memory of a speaker and a controller, by the number of Services (root).
    Memory(memory::MemoryArgs),
    /// The time of the kubectl plugin's commands, by the number of Services (root).
    Cli(cli::CliArgs),
    /// How long one change keeps the engine busy.
    Engine(engine::EngineArgs),
    /// What gossip sends, and how fast it tells.
    Gossip(gossip::GossipArgs),
}

fn main() -> ExitCode {
    let result = match Cli::parse().what {
        What::Assign(args) => assign::run(&args),
        What::Failover(args) => failover::run(&args),
        What::Requests(args) => requests::run(&args),
        What::Pauses(args) => pauses::run(&args),
        What::ServerRestarts(args) => server_restarts::run(&args),
        What::ApiAddress(args) => api_address::run(&args),
        What::Bgp(args) => bgp::run(&args),
        What::Answers(args) => answers::run(&args),
        What::Forwarding(args) => forwarding::run(&args),
        What::Flood(args) => flood::run(&args),
        What::Rest(args) => rest::run(&args),
        What::BusyNode(args) => busy_node::run(&args),
        What::Restart(args) => restart::run(&args),
        What::Scale(args) => scale::run(&args),
        What::Chaos(args) => chaos::run(&args),
        What::Soak(args) => soak::run(&args),
        What::Memory(args) => memory::run(&args),
        What::Cli(args) => cli::run(&args),
        What::Engine(args) => engine::run(&args),
        What::Gossip(args) => gossip::run(&args),
    };
    if let Err(error) = result {
        say::note(&format!("{error:#}"));
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}
