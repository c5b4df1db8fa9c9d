//! A visitor whose sticky cookie names the wiki's pod on one node.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use anyhow::Result;
use ferrolb_lab::demo::ingress::SITES;
use ferrolb_lab::lab::Lab;
use ferrolb_lab::probe::{Probe, Responder, Target};
use ferrolb_lab::{plan, wait};

const TIMEOUT: Duration = Duration::from_secs(30);
const EVERY: Duration = Duration::from_millis(100);
const WIKI: &str = SITES[1];

pub(super) struct Session {
    probe: Probe,
    /// When each request began that another pod has answered.
    strays: mpsc::Receiver<Instant>,
}

impl Session {
    pub(super) fn start(lab: &Lab, ip: Ipv4Addr, node: u8) -> Result<Self> {
        let node = plan::node_name(node);
        let cookie = cookie(lab, ip, &node)?;
        let request = format!("GET / HTTP/1.0\r\nHost: {WIKI}\r\nCookie: {cookie}\r\n\r\n");
        let (sender, strays) = mpsc::channel();
        let fetch = move |mut stream: TcpStream, _| -> io::Result<String> {
            let began = Instant::now();
            stream.write_all(request.as_bytes())?;
            let mut answer = String::new();
            stream.read_to_string(&mut answer)?;
            let body = answer.lines().last().unwrap_or_default();
            if Responder::parse(body).is_some_and(|by| by.node != node) {
                sender.send(began).map_err(io::Error::other)?;
            }
            Ok(body.to_owned())
        };
        let probe = Probe::start_with(
            &lab.client_namespace(),
            Target {
                every: EVERY,
                ..Target::http((ip, 80))
            },
            Arc::new(fetch),
        )?;
        probe.expect("an answer of the wiki", TIMEOUT, |_| true)?;
        Ok(Self { probe, strays })
    }

    /// The number of requests since the node's return that reached a wrong pod.
    pub(super) fn finish(self, returned: Instant) -> Result<usize> {
        self.probe.expect_further(10, TIMEOUT)?;
        self.probe.finish()?;
        Ok(self
            .strays
            .try_iter()
            .filter(|began| *began >= returned)
            .count())
    }
}

fn cookie(lab: &Lab, ip: Ipv4Addr, node: &str) -> Result<String> {
    let curl = format!("curl -sSim2 -HHost:{WIKI} http://{ip}/");
    Ok(wait::until(
        &format!("a cookie of {node}"),
        TIMEOUT,
        || {
            let answer = lab
                .client(curl.split(' '))
                .map_err(|error| error.sentence())?;
            let cookie = answer
                .lines()
                .find_map(|line| line.strip_prefix("Set-Cookie: ")?.split(';').next());
            cookie
                .filter(|_| answer.contains(node))
                .map(str::to_owned)
                .ok_or(answer)
        },
    )?)
}
