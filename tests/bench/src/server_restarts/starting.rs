//! Stands in for a k3s that has opened its port, but whose API server does not run yet.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::Result;
use ferrolb_lab::lab::Lab;
use ferrolb_lab::{netns, plan, wait};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};

const STATUS: &str = r#"{"kind":"Status","apiVersion":"v1","status":"Failure","message":"apiserver not ready","reason":"ServiceUnavailable","code":503}"#;
/// The pause when no connection waits.
const POLL: Duration = Duration::from_millis(2);

/// Answers every request to a node's API port with 503 for some time. Returns the number of requests.
pub(super) fn refuse_requests(lab: &Lab, node: u8, time: Duration) -> Result<usize> {
    let file = |name| lab.dirs().file("pki").join(name);
    let chain = vec![CertificateDer::from_pem_file(file("apiserver.crt"))?];
    let key = PrivateKeyDer::from_pem_file(file("apiserver.key"))?;
    let config = ServerConfig::builder().with_no_client_auth();
    let config = &Arc::new(config.with_single_cert(chain, key)?);
    let listener = netns::enter(&lab.node_namespace(node), || {
        wait::until("the API server's port", Duration::from_secs(10), || {
            let address = (Ipv4Addr::UNSPECIFIED, plan::API_PORT);
            TcpListener::bind(address).map_err(|error| error.to_string())
        })
    })??;
    listener.set_nonblocking(true)?;
    let (end, requests) = (Instant::now() + time, &AtomicUsize::new(0));
    std::thread::scope(|scope| {
        let mut streams = Vec::new();
        while Instant::now() < end {
            let Ok((stream, _)) = listener.accept() else {
                std::thread::sleep(POLL);
                continue;
            };
            let stream = Arc::new(stream);
            streams.push(Arc::downgrade(&stream));
            scope.spawn(move || serve(&stream, config, requests));
        }
        for stream in streams.iter().filter_map(std::sync::Weak::upgrade) {
            // The client may have closed the connection.
            let _closed = stream.shutdown(Shutdown::Both);
        }
    });
    Ok(requests.load(Ordering::Relaxed))
}

/// Keeps the connection open until the client closes it, as k3s does.
fn serve(stream: &TcpStream, config: &Arc<ServerConfig>, requests: &AtomicUsize) -> Result<()> {
    stream.set_nodelay(true)?;
    let connection = ServerConnection::new(Arc::clone(config))?;
    let mut tls = BufReader::new(StreamOwned::new(connection, stream));
    while skip_request(&mut tls)? {
        requests.fetch_add(1, Ordering::Relaxed);
        let response = format!(
            "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\n\
             Content-Length: {}\r\n\r\n{STATUS}",
            STATUS.len()
        );
        tls.get_mut().write_all(response.as_bytes())?;
    }
    Ok(())
}

/// Reads one request; false at the end of the connection.
fn skip_request(from: &mut impl BufRead) -> Result<bool> {
    let mut length = 0;
    loop {
        let mut line = String::new();
        if from.read_line(&mut line)? == 0 {
            return Ok(false);
        }
        if line == "\r\n" {
            io::copy(&mut from.take(length), &mut io::sink())?;
            return Ok(true);
        }
        if let Some(value) = line.to_lowercase().strip_prefix("content-length:") {
            length = value.trim().parse()?;
        }
    }
}
