//! Asks this node's speaker whether kube-proxy's rules are gone. kube-proxy does not notice that, and only the
//! speaker's forwarder has the privilege to probe the rules.

use std::net::Ipv4Addr;
use std::time::Duration;

use anyhow::Result;
use ferrolb_api::views::SpeakerState;
use ferrolb_runtime::http::client::get;
use ferrolb_runtime::outage::Outage;
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};

use crate::plan::Update;

const INTERVAL: Duration = Duration::from_secs(2);
/// After a firewall reload on all nodes, some nodes notice the loss one round later than others.
const ROUNDS: u8 = 2;
const TIMEOUT: Duration = Duration::from_secs(5);

/// Sends each change. Without an answer from the speaker, the rules count as present.
pub(crate) async fn watch(port: u16, updates: mpsc::Sender<Update>) {
    let mut were_lost = false;
    let mut rounds = 0;
    let mut outage = Outage::default();
    loop {
        let answer = are_lost(port).await;
        match &answer {
            Ok(_) => outage = Outage::default(),
            Err(error) if outage.failed(()) => tracing::info!(
                port,
                %error,
                "no speaker answers on loopback, so a loss of kube-proxy's rules would withdraw no route"
            ),
            Err(_) => {}
        }
        rounds = match answer {
            Ok(true) => ROUNDS.min(rounds + 1),
            Ok(false) | Err(_) => 0,
        };
        let lost = rounds == ROUNDS;
        if std::mem::replace(&mut were_lost, lost) != lost {
            tracing::info!(lost, "the speaker has checked kube-proxy's rules");
            // The engine is gone only during shutdown.
            updates
                .send(Update::RulesLost(lost))
                .await
                .unwrap_or_default();
        }
        sleep(INTERVAL).await;
    }
}

/// False if all nodes have lost their rules. Only gossip shows that, because such nodes cannot reach the API
/// server's ClusterIP to update their reports.
async fn are_lost(port: u16) -> Result<bool> {
    let speaker = [(Ipv4Addr::LOCALHOST, port).into()];
    let response = timeout(TIMEOUT, get(&speaker, "/state?ips=")).await??;
    let state: SpeakerState = serde_json::from_str(response.body())?;
    Ok(state.forwarding.as_ref().is_some_and(|forwarding| {
        let lost = &forwarding.proxy_rules_lost;
        lost.contains(&state.node)
            && state
                .live_members()
                .any(|member| !lost.contains(&member.node))
    }))
}
