//! One UDP flow from the client, as a VPN or a game has it: conntrack keeps it on one pod.

use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use crate::clients::probe::Responder;
use crate::error::LabError;
use crate::host::{netns, wait};
use crate::lab::Lab;
use crate::plan;

/// The time between two datagrams.
const EVERY: Duration = Duration::from_millis(10);
const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug)]
pub struct UdpFlow(UdpSocket);

impl UdpFlow {
    /// Opens flows to the sample workload until one leads to a pod on `node`.
    ///
    /// # Errors
    /// When no flow does.
    pub fn to_node(lab: &Lab, address: SocketAddr, node: u8) -> Result<Self, LabError> {
        Self::from_namespace(&lab.client_namespace(), address, node)
    }

    /// Like [`to_node`](Self::to_node), from another network namespace.
    pub fn from_namespace(
        namespace: &str,
        address: SocketAddr,
        node: u8,
    ) -> Result<Self, LabError> {
        let name = plan::node_name(node);
        let find = || {
            wait::until(&format!("a UDP flow to {name}"), TIMEOUT, || {
                let flow = Self::open(address).map_err(|error| error.to_string())?;
                match flow.ask() {
                    Some(by) if by == name => Ok(flow),
                    by => Err(format!("{address} answered from {by:?}")),
                }
            })
        };
        netns::enter(namespace, find)?
    }

    /// Waits until another node than `node` answers, and returns for how long the flow was silent before.
    /// None if no other node answers `within` that time.
    #[must_use]
    pub fn leaves(&self, node: u8, within: Duration) -> Option<Duration> {
        let (name, start) = (plan::node_name(node), Instant::now());
        let mut answered = start;
        while start.elapsed() < within {
            match self.ask() {
                Some(by) if by != name => return Some(answered.elapsed()),
                Some(_) => {
                    answered = Instant::now();
                    std::thread::sleep(EVERY);
                }
                None => {}
            }
        }
        None
    }

    fn open(address: SocketAddr) -> io::Result<Self> {
        let socket = UdpSocket::bind(if address.is_ipv4() {
            "0.0.0.0:0"
        } else {
            "[::]:0"
        })?;
        socket.set_read_timeout(Some(EVERY))?;
        socket.connect(address)?;
        Ok(Self(socket))
    }

    /// The node of the pod that answers.
    fn ask(&self) -> Option<String> {
        let mut answer = [0; 512];
        self.0.send(&[]).ok()?;
        let length = self.0.recv(&mut answer).ok()?;
        Some(Responder::parse(std::str::from_utf8(&answer[..length]).ok()?)?.node)
    }
}
