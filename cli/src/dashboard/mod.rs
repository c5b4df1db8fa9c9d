//! `dashboard`: serves the reports as pages on loopback.
//!
//! The pages show what the caller may read, so three guards keep others out. The path begins with a
//! random token, against other users of the machine. The `Host` header must name loopback, against
//! DNS rebinding. Requests that another site has caused are refused.

mod html;
mod maps;
mod pages;
mod timeline;

use std::io::Write;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::{Html, IntoResponse, Response};
use axum::routing::get;
use tokio::net::TcpListener;

use crate::cluster::collect;
use crate::cluster::connect::Session;
use crate::cluster::reader::Reader;
use crate::report::Exit;
use crate::terminal::note;

const HEADERS: [(&str, &str); 4] = [
    (
        "content-security-policy",
        "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; img-src data:; base-uri 'self'; form-action 'none'; frame-ancestors 'none'",
    ),
    ("x-content-type-options", "nosniff"),
    ("referrer-policy", "no-referrer"),
    ("cache-control", "no-store"),
];

/// A page reloads every two seconds, which is too often for a port-forward to every speaker.
const SPEAKER_POLL_INTERVAL: Duration = Duration::from_secs(15);

struct Site {
    session: Session,
    /// `/TOKEN/`
    base: String,
}

pub(crate) async fn serve(mut session: Session, port: u16) -> Result<Exit> {
    session.summaries.lifetime = SPEAKER_POLL_INTERVAL;
    // An unusable cluster is an error now, not on the first page.
    collect::snapshot(&Reader::new(&session), &[], None).await?;
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await;
    let listener =
        listener.with_context(|| format!("cannot listen on 127.0.0.1:{port} (--port)"))?;
    let base = format!("/{:016x}{:016x}/", getrandom::u64()?, getrandom::u64()?);
    writeln!(std::io::stdout(), "http://{}{base}", listener.local_addr()?)?;
    note("Open this address in a browser. Ctrl-C stops the dashboard.");
    let router = Router::new()
        .fallback(get(respond))
        .with_state(Arc::new(Site { session, base }));
    axum::serve(listener, router).await?;
    Ok(Exit::Healthy)
}

/// Any port passes, so that an SSH tunnel works.
fn is_local(headers: &HeaderMap) -> bool {
    let header = |name| {
        headers
            .get(name)
            .map(|value| value.to_str().unwrap_or_default())
    };
    let host = header("host").unwrap_or_default();
    matches!(
        host.rsplit_once(':').map_or(host, |split| split.0),
        "127.0.0.1" | "localhost"
    ) && header("origin").is_none_or(|origin| origin.strip_prefix("http://") == Some(host))
        && matches!(
            header("sec-fetch-site"),
            None | Some("none" | "same-origin")
        )
}

async fn respond(State(site): State<Arc<Site>>, uri: Uri, headers: HeaderMap) -> Response {
    let response = match uri
        .path()
        .strip_prefix(&site.base)
        .filter(|_| is_local(&headers))
    {
        None => (
            StatusCode::FORBIDDEN,
            "Paste the address that `kubectl ferrolb dashboard` has printed.\n",
        )
            .into_response(),
        Some("style.css") => {
            ([("content-type", "text/css")], include_str!("style.css")).into_response()
        }
        Some("live.js") => (
            [("content-type", "text/javascript")],
            include_str!("live.js"),
        )
            .into_response(),
        Some(path) => {
            let (status, content) = match pages::content(&site.session, path).await {
                Ok(Some(content)) => (StatusCode::OK, content),
                Ok(None) => (StatusCode::NOT_FOUND, html::error("There is no such page.")),
                Err(error) => (StatusCode::BAD_GATEWAY, html::error(&error.to_string())),
            };
            (
                status,
                Html(html::page(&site.base, path, &site.session.server, &content).0),
            )
                .into_response()
        }
    };
    (HEADERS, response).into_response()
}
