//! Tests of hellos: what is written is read again, and nothing else is. Pure.

use proptest::prelude::*;

use super::{Hello, HelloError, HelloForm, HelloFrame, HelloKind, MESSAGE_LENGTHS, Mac, NAME_MAX};
use crate::layer2::wire::arp::{ArpError, ArpFrame};

const OURS: Mac = Mac([2, 0, 0, 0, 0, 1]);
const THEIRS: Mac = Mac([2, 0, 0, 0, 0, 2]);

fn request(from: &str, to: &str) -> Hello {
    Hello {
        kind: HelloKind::Request,
        from: from.to_owned(),
        to: to.to_owned(),
        nonce: 7,
        stamp: u64::MAX - 1,
    }
}

#[test]
fn reads_what_it_writes() {
    let question = request("worker-1", "worker-2.example.org");
    for hello in [question.answer(u64::MAX), question] {
        assert_eq!(Hello::decode(&hello.encode().unwrap()), Ok(hello));
    }
}

#[test]
fn an_answer_goes_back_with_the_nonce_and_the_stamp_of_the_request() {
    let question = request("a", "b");
    let answer = question.answer(3);
    assert_eq!((answer.from.as_str(), answer.to.as_str()), ("b", "a"));
    assert_eq!(
        (answer.nonce, answer.stamp),
        (question.nonce, question.stamp)
    );
}

#[test]
fn every_name_that_a_node_can_have_fits_and_no_other() {
    let long = "n".repeat(NAME_MAX);
    for (name, length) in [("n", MESSAGE_LENGTHS[0]), (&long, MESSAGE_LENGTHS[1])] {
        assert_eq!(request(name, name).encode().unwrap().len(), length);
    }
    for name in [String::new(), "n".repeat(NAME_MAX + 1)] {
        let refused = Err(HelloError::Name(name.len()));
        assert_eq!(request("a", &name).encode(), refused);
    }
}

#[test]
fn a_message_that_is_cut_off_or_continued_is_refused() {
    let message = request("a", "b").encode().unwrap();
    for length in 0..message.len() {
        let refused = Hello::decode(&message[..length]);
        assert_eq!(refused, Err(HelloError::TooShort(length)));
    }
    let longer = [message, vec![0]].concat();
    assert_eq!(Hello::decode(&longer), Err(HelloError::TooLong(1)));
}

fn frame(form: HelloForm) -> HelloFrame<'static> {
    HelloFrame {
        form,
        eth_src: OURS,
        eth_dst: THEIRS,
        sealed: b"sealed",
    }
}

#[test]
fn padding_behind_the_sealed_message_is_ignored() {
    for frame in [HelloForm::Plain, HelloForm::Arp].map(frame) {
        let mut bytes = frame.emit().unwrap();
        assert_eq!(HelloFrame::parse(&bytes), Ok(frame));
        let cut = bytes.len() - 1;
        bytes.extend([0; 30]);
        assert_eq!(HelloFrame::parse(&bytes), Ok(frame));
        let refused = HelloFrame::parse(&bytes[..cut]);
        assert_eq!(refused, Err(HelloError::TooShort(cut)));
        bytes[12..14].copy_from_slice(&[8, 0]);
        assert_eq!(HelloFrame::parse(&bytes), Err(HelloError::Type(0x0800)));
    }
}

#[test]
fn a_hello_in_arp_is_neither_request_nor_reply_and_these_are_no_hellos() {
    let mut bytes = frame(HelloForm::Arp).emit().unwrap();
    assert_eq!(ArpFrame::parse(&bytes), Err(ArpError::Operation(24)));
    bytes[21] = 1;
    let request = ArpFrame::parse(&bytes).unwrap();
    assert!(request.sender_ip.is_unspecified() && request.target_ip.is_unspecified());
    assert_eq!(HelloFrame::parse(&bytes), Err(HelloError::Type(0x0806)));
}

proptest! {
    #[test]
    fn no_bytes_make_it_panic(bytes: Vec<u8>) {
        let _ = HelloFrame::parse(&bytes);
        if let Ok(hello) = Hello::decode(&bytes) {
            let encoded = hello.encode().unwrap();
            prop_assert_eq!(Hello::decode(&encoded), Ok(hello));
        }
    }
}
