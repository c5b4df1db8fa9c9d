//! The tests, by kind of fault. `crowd` and `two_lans` bring their own simpler networks.

mod access;
mod arp_caches;
mod arp_inspection;
mod bonds;
mod boots;
mod created;
mod crowd;
mod deleted_nodes;
mod detours;
mod endpoints;
mod false_alarms;
mod filters;
mod following;
mod moves;
mod one_owner;
mod outages;
mod pair;
mod partitions;
mod ports;
mod rest;
mod restarts;
mod sequences;
mod shutdowns;
mod stale_views;
mod starved;
mod two_lans;
