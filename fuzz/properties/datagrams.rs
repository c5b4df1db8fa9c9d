//! No datagram makes a speaker panic, neither a stranger's datagram nor the content of a member's sealed
//! datagram. Hellos are sealed in the same way, and `frames` reads their content.
//!
//! The input serves both as a datagram and as a datagram's content.

use ferrolb_speaker::gossip::{Keyring, Purpose, is_message};

pub(crate) fn check(input: &[u8]) {
    let ring = Keyring::from_secret(&[7; 32]).expect("a key");
    for purpose in [Purpose::Gossip, Purpose::Hello] {
        // No fuzzer finds a key.
        assert!(ring.open(purpose, input).is_err());
        let sealed = ring.seal(purpose, input, [9; 24]).expect("a datagram");
        assert_eq!(ring.open(purpose, &sealed).as_deref(), Ok(input));
    }
    let _ = is_message(input);
}
