//! The mock's end of a port-forward: Kubernetes' WebSocket channels, and a pod with one page.

use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use futures::{SinkExt, StreamExt};
use hyper_util::rt::TokioIo;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::Role;

pub(crate) fn serve(request: Request, page: String) -> Response {
    let accept = derive_accept_key(request.headers()["sec-websocket-key"].as_bytes());
    tokio::spawn(async move {
        let stream = TokioIo::new(hyper::upgrade::on(request).await.unwrap());
        let mut socket = WebSocketStream::from_raw_socket(stream, Role::Server, None).await;
        // The channels for data and for errors each begin with the port.
        let [low, high] = 9617_u16.to_le_bytes();
        for channel in [0, 1] {
            socket.send(vec![channel, low, high].into()).await.unwrap();
        }
        let _request = socket.next().await;
        let length = page.len();
        let reply = format!("\0HTTP/1.1 200 OK\r\ncontent-length: {length}\r\n\r\n{page}");
        socket.send(reply.into_bytes().into()).await.unwrap();
        while let Some(Ok(_)) = socket.next().await {}
    });
    let headers = [
        ("connection", "Upgrade"),
        ("upgrade", "websocket"),
        ("sec-websocket-accept", accept.as_str()),
        ("sec-websocket-protocol", "v4.channel.k8s.io"),
    ];
    (StatusCode::SWITCHING_PROTOCOLS, headers).into_response()
}
