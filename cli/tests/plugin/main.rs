//! Runs the plugin against a mock API server on loopback. `make lab-cli` uses a real cluster.
#![cfg(test)]

mod api_address;
mod bgp;
mod checks;
mod connection;
mod dashboard;
mod drill;
mod evidence;
mod gateways;
mod history;
mod mock;
mod obstacles;
mod odd_objects;
mod one_pod;
mod output;
mod port_forward;
mod released;
mod scripts;
mod sites;
mod source_ranges;
mod verdicts;
