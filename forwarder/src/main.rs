//! The forwarder program; everything is in the library.

use std::io;
use std::sync::Arc;

use clap::error::ErrorKind;
use clap::{CommandFactory, Parser};
use ferrolb_forwarder::Server;
use ferrolb_forwarder::args::Args;
use ferrolb_runtime::{logs, shutdown};

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let args = Args::parse();
    if let Err(error) = logs::init_with(&args.log, args.log_format) {
        Args::command()
            .error(ErrorKind::ValueValidation, error)
            .exit();
    }
    let outcome = run(&args).await;
    if let Err(error) = &outcome {
        tracing::error!(socket = %args.forwarder_socket.display(), %error, "the forwarder failed");
    }
    shutdown::exit(outcome.is_ok())
}

async fn run(args: &Args) -> io::Result<()> {
    let leave = shutdown::on_signal()?;
    let server = Arc::new(Server::default());
    let (serving, path) = (Arc::clone(&server), args.forwarder_socket.clone());
    if let Some(address) = args.probe_listen {
        let server = Arc::clone(&server);
        std::thread::spawn(move || {
            if let Err(error) = server.answer_probes(address) {
                tracing::error!(%address, %error, "cannot answer the liveness probe; if the port is taken, change --probe-listen");
            }
        });
    }
    tokio::select! {
        () = leave.cancelled() => server.stop(),
        served = tokio::task::spawn_blocking(move || serving.serve(&path)) => served??,
    }
    Ok(())
}
