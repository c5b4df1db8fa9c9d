//! A fake of systemd-logind, as far as the kubelet needs it: it announces that the node is
//! about to shut down, and waits until the kubelet has closed its lock, which it does once the
//! pods have stopped (<https://systemd.io/INHIBITOR_LOCKS>). There is no bus in between, so
//! this file also has the little D-Bus that the two speak.

use std::io::{self, BufRead, BufReader, IoSlice, PipeReader, Read, Write};
use std::os::fd::AsRawFd;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};

use nix::sys::socket::{ControlMessage, MsgFlags, UnixAddr, sendmsg};

use crate::error::LabError;
use crate::host::files;

/// Where the kubelet looks for the system's bus.
const SOCKET: &str = "/run/dbus/system_bus_socket";
/// The first byte of a request to shut down; D-Bus begins with a zero.
const SHUT_DOWN: u8 = 1;
/// For how long a shutdown can be delayed, in microseconds: an hour. A kubelet that wants more than
/// that would change the host's configuration of logind.
const LONGEST_DELAY: u64 = 3_600_000_000;
/// Kinds of D-Bus messages.
const REPLY: u8 = 2;
const SIGNAL: u8 = 4;

/// Asks the node with this init process to shut down.
pub(super) fn shut_down(init: i32) -> Result<(), LabError> {
    let path = PathBuf::from(format!("/proc/{init}/root{SOCKET}"));
    let asked = UnixStream::connect(&path).and_then(|mut stream| stream.write_all(&[SHUT_DOWN]));
    asked.map_err(|source| LabError::File {
        doing: "connect to",
        path,
        source,
    })
}

/// Runs beside the node's init process, and ends it when the node shuts down.
pub(super) fn start() -> Result<(), LabError> {
    files::create_dir(Path::new("/run/dbus"))?;
    let listener = UnixListener::bind(SOCKET).map_err(|source| LabError::Listen {
        address: SOCKET.to_owned(),
        source,
    })?;
    std::thread::spawn(move || {
        serve(&listener);
        std::process::exit(0);
    });
    Ok(())
}

/// Returns when the node may go.
fn serve(listener: &UnixListener) {
    let mut kubelet = None;
    for mut client in listener.incoming().flatten() {
        let mut first = [0];
        if client.read_exact(&mut first).is_err() {
            continue;
        }
        if first == [SHUT_DOWN] {
            break;
        }
        if let Ok(lock) = greet(&client) {
            kubelet = Some((client, lock));
        }
    }
    if let Some((mut client, mut lock)) = kubelet {
        let fields = [
            (1, b'o', text("/org/freedesktop/login1")),
            (2, b's', text("org.freedesktop.login1.Manager")),
            (3, b's', text("PrepareForShutdown")),
            (8, b'g', b"\x01b\0".to_vec()),
        ];
        let announced = client.write_all(&message(SIGNAL, &fields, &[1, 0, 0, 0]));
        let _released = announced.and_then(|()| lock.read_to_end(&mut Vec::new()));
    }
}

/// Answers a client until it waits for signals. Nothing can be read from the pipe that it returns,
/// which ends when the client has closed its lock.
fn greet(client: &UnixStream) -> io::Result<PipeReader> {
    let (mut input, mut output) = (BufReader::new(client), client);
    loop {
        let mut line = String::new();
        input.read_line(&mut line)?;
        let answer = match line.trim_end() {
            "" => return Err(io::ErrorKind::UnexpectedEof.into()),
            "AUTH" => "REJECTED EXTERNAL\r\n",
            "NEGOTIATE_UNIX_FD" => "AGREE_UNIX_FD\r\n",
            "BEGIN" => break,
            _ => "OK 0\r\n",
        };
        output.write_all(answer.as_bytes())?;
    }
    let (pipe, lock) = io::pipe()?;
    loop {
        let mut head = [[0; 4]; 4];
        for part in &mut head {
            input.read_exact(part)?;
        }
        let [_, body, serial, fields] = head;
        let length = u32::from_le_bytes(fields).next_multiple_of(8) + u32::from_le_bytes(body);
        let mut call = Vec::new();
        input.by_ref().take(length.into()).read_to_end(&mut call)?;
        let call = String::from_utf8_lossy(&call);

        let (signature, body) = answer(&call);
        let has_lock = signature == b"\x01h\0";
        let fields = [
            (5, b'u', serial.to_vec()),
            (9, b'u', vec![u8::from(has_lock), 0, 0, 0]),
            (8, b'g', signature.to_vec()),
        ];
        let reply = message(REPLY, &fields, &body);
        if has_lock {
            let (parts, files) = ([IoSlice::new(&reply)], [lock.as_raw_fd()]);
            let files = [ControlMessage::ScmRights(&files)];
            let (to, flags) = (client.as_raw_fd(), MsgFlags::empty());
            sendmsg::<UnixAddr>(to, &parts, &files, flags, None)?;
        } else {
            output.write_all(&reply)?;
        }
        if call.contains("AddMatch") {
            return Ok(pipe);
        }
    }
}

/// The signature and the body of the reply to a call.
fn answer(call: &str) -> (&'static [u8], Vec<u8>) {
    if call.contains("InhibitDelayMaxUSec") {
        let variant = *b"\x01t\0\0\0\0\0\0";
        (b"\x01v\0", [variant, LONGEST_DELAY.to_le_bytes()].concat())
    } else if call.contains("Inhibit") {
        // The first of the files that come with the reply.
        (b"\x01h\0", vec![0; 4])
    } else if call.contains("Hello") {
        (b"\x01s\0", text(":1.1"))
    } else {
        (b"\0\0", Vec::new())
    }
}

/// A message. Each field of its header has a code, a type and a value.
fn message(kind: u8, fields: &[(u8, u8, Vec<u8>)], body: &[u8]) -> Vec<u8> {
    let mut header: Vec<u8> = Vec::new();
    for (code, of, value) in fields {
        header.resize(header.len().next_multiple_of(8), 0);
        header.extend([*code, 1, *of, 0]);
        header.extend(value);
    }
    let serial = [1, 0, 0, 0];
    let start = [b'l', kind, 0, 1];
    let mut message = [start, length(body), serial, length(&header)].concat();
    message.extend(header);
    message.resize(message.len().next_multiple_of(8), 0);
    message.extend(body);
    message
}

fn text(text: &str) -> Vec<u8> {
    let mut bytes = length(text.as_bytes()).to_vec();
    bytes.extend(text.as_bytes());
    bytes.push(0);
    bytes
}

fn length(of: &[u8]) -> [u8; 4] {
    u32::try_from(of.len()).unwrap_or(u32::MAX).to_le_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_without_a_lock_is_answered_and_delays_nothing() {
        let (mut client, server) = UnixStream::pair().unwrap();
        let lines = b"AUTH\r\nAUTH EXTERNAL\r\nNEGOTIATE_UNIX_FD\r\nBEGIN\r\n";
        client.write_all(lines).unwrap();
        for member in ["Hello", "AddMatch"] {
            let call = message(1, &[(3, b's', text(member))], &[]);
            client.write_all(&call).unwrap();
        }
        let mut lock = greet(&server).unwrap();
        assert_eq!(lock.read_to_end(&mut Vec::new()).unwrap(), 0);
        drop(server);
        let mut answers = Vec::new();
        client.read_to_end(&mut answers).unwrap();
        let answers = String::from_utf8_lossy(&answers);
        assert!(answers.starts_with("REJECTED EXTERNAL\r\nOK 0\r\nAGREE_UNIX_FD\r\nl"));
        assert!(answers.contains(":1.1"));
    }
}
