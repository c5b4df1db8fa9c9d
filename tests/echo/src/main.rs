//! The sample workload: answers with the names of its pod and node, over HTTP (8080),
//! TCP (8081) and UDP (8082). The servers are in `serve`, the answer in `identity`;
//! here are the ports and the shutdown. Configured by environment variables. To fill a node,
//! it can also keep processors busy.

mod identity;
mod serve;

use std::hint::black_box;
use std::io::{self, Write};
use std::process::ExitCode;
use std::time::Duration;

use tokio::signal::unix::{SignalKind, signal};

use crate::identity::Identity;

const HTTP_PORT: u16 = 8080;
const TCP_PORT: u16 = 8081;
const UDP_PORT: u16 = 8082;

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let mut log = io::stderr();
    match run(&mut log).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            // If standard error is closed too, there is nowhere left to report.
            let _ = writeln!(log, "ferrolb-echo: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Serves until SIGTERM or SIGINT. The handlers are installed first: without them, PID 1
/// of a container ignores SIGTERM.
async fn run(log: &mut impl Write) -> io::Result<()> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let identity = Identity::from_env();
    // How long to keep serving after the signal.
    let drain = Duration::from_secs(from_env("ECHO_DRAIN_SECONDS")?);
    for _ in 0..from_env("ECHO_BUSY_THREADS")? {
        std::thread::spawn(compute);
    }
    let upstream = std::env::var("ECHO_UPSTREAM").ok();
    let http = serve::http(serve::listen(HTTP_PORT).await?, &identity, upstream);
    let tcp = serve::tcp(serve::listen(TCP_PORT).await?, &identity);
    let udp = serve::udp(serve::receive(UDP_PORT).await?, &identity);
    write!(log, "serving as {}", identity.line())?;
    let stopped = async {
        tokio::select! { _ = terminate.recv() => (), _ = interrupt.recv() => () }
        tokio::time::sleep(drain).await;
    };
    tokio::select! {
        end = http => end,
        () = tcp => Ok(()),
        () = udp => Ok(()),
        () = stopped => Ok(()),
    }
}

/// A whole number from the environment; unset or empty means 0.
fn number(name: &str, value: Option<&str>) -> io::Result<u64> {
    let text = value.unwrap_or("").trim();
    if text.is_empty() {
        return Ok(0);
    }
    text.parse().map_err(|_| {
        let message = format!("{name}: {text:?} is not a whole number");
        io::Error::new(io::ErrorKind::InvalidInput, message)
    })
}

fn from_env(name: &str) -> io::Result<u64> {
    number(name, std::env::var(name).ok().as_deref())
}

/// Keeps a processor busy until the process ends.
fn compute() {
    let mut sum = 0_u64;
    loop {
        sum = black_box(sum.wrapping_add(1));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unset_variable_is_zero() {
        assert_eq!(number("N", None).unwrap(), 0);
        assert_eq!(number("N", Some("")).unwrap(), 0);
        assert_eq!(number("N", Some("7")).unwrap(), 7);
    }

    #[test]
    fn the_error_names_the_invalid_variable() {
        let error = number("ECHO_DRAIN_SECONDS", Some("soon"));
        let error = error.unwrap_err().to_string();
        assert!(
            error.contains("ECHO_DRAIN_SECONDS") && error.contains("soon"),
            "{error}"
        );
    }
}
