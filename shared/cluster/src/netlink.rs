//! Lists one of the kernel's tables over rtnetlink, such as the links or the neighbours. Needs no privilege.

use std::io;

use futures::{Stream, StreamExt, TryStreamExt, future};
use rtnetlink::proto::NetlinkProtoError;
use rtnetlink::{Error, Handle};

/// The entries that `request` dumps. The dump starts again if the table changes while the kernel sends it, as the
/// links do whenever a pod starts. Each attempt has a new socket, because a socket runs only one dump at a time.
///
/// # Errors
/// When there is no socket, or the kernel refuses the request.
pub async fn dump<T, S>(request: impl Fn(&Handle) -> S) -> io::Result<Vec<T>>
where
    S: Stream<Item = Result<T, Error>>,
{
    loop {
        let (connection, handle, _events) = rtnetlink::new_connection()?;
        let entries = tokio::select! {
            _ = connection => return Err(io::ErrorKind::UnexpectedEof.into()),
            entries = readable(request(&handle)) => entries,
        };
        match entries {
            Ok(entries) => return Ok(entries),
            Err(Error::IncompleteDump) => {}
            Err(Error::NetlinkError(refusal)) => return Err(refusal.to_io()),
            Err(other) => return Err(io::Error::other(other)),
        }
    }
}

/// A newer kernel may describe one device in a way that the decoder rejects. The other entries still count.
async fn readable<T>(answers: impl Stream<Item = Result<T, Error>>) -> Result<Vec<T>, Error> {
    let keep = |answer: &Result<T, Error>| match answer {
        Err(Error::NetlinkProtoError(error @ NetlinkProtoError::MalformedMessage { .. })) => {
            tracing::warn!(%error, "ignoring an unreadable entry in the kernel's list");
            future::ready(false)
        }
        _ => future::ready(true),
    };
    answers.filter(keep).try_collect().await
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use futures::stream;
    use rtnetlink::packet_core::{DecodeError, DecodeErrorKind, NetlinkHeader};
    use rtnetlink::sys::SocketAddr;

    use super::{Error, NetlinkProtoError, dump};

    #[tokio::test]
    async fn an_interrupted_dump_starts_again_without_its_entries() {
        let attempts = Cell::new(0);
        let entries = dump(|_| match attempts.replace(attempts.get() + 1) {
            0 => stream::iter([Ok("stale"), Err(Error::IncompleteDump)]),
            _ => stream::iter([Ok("lo"), Ok("eth0")]),
        });
        assert_eq!(entries.await.unwrap(), ["lo", "eth0"]);
    }

    #[tokio::test]
    async fn an_unreadable_entry_hides_no_other() {
        let unreadable = || NetlinkProtoError::MalformedMessage {
            header: NetlinkHeader::default(),
            source: SocketAddr::new(0, 0),
            error: DecodeError::new(DecodeErrorKind::InvalidValue, "a new attribute"),
        };
        let entries = dump(|_| {
            stream::iter([
                Ok("lo"),
                Err(Error::NetlinkProtoError(unreadable())),
                Ok("eth0"),
            ])
        });
        assert_eq!(entries.await.unwrap(), ["lo", "eth0"]);
    }
}
