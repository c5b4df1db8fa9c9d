//! Builds a rule from the expressions of the kernel's nftables machine. Pure.

use ferrolb_core::range::Family;
use netlink_packet_core::DefaultNla;
use netlink_packet_netfilter::nftables::{
    Bitwise, ChecksumType, Cmp, DataAttribute, Expressions, Immediate, Lookup, Meta, MetaKey,
    Operator, Payload, Register, Verdict, VerdictAttribute,
};

use super::family::Layout;

/// The first 32-bit register. A value longer than four bytes fills the following registers too.
const VALUE: u32 = 8;
/// The input of the hash, behind the longest map key.
const HASH_INPUT: u32 = VALUE + 8;
/// Without a seed, each kernel would choose a random one.
const HASH_SEED: u32 = 1;
pub(super) const BUCKETS: u32 = 256;

const DROP: u32 = 0;
const ACCEPT: u32 = 1;
const NETWORK_HEADER: u32 = 1;
const TRANSPORT_HEADER: u32 = 2;

/// A part of a packet.
#[derive(Debug, Clone, Copy)]
pub(super) struct Field {
    base: u32,
    offset: u32,
    length: u32,
}

impl Field {
    pub(super) const fn network(offset: u32, length: u32) -> Self {
        Self {
            base: NETWORK_HEADER,
            offset,
            length,
        }
    }

    pub(super) const fn transport(offset: u32, length: u32) -> Self {
        Self {
            base: TRANSPORT_HEADER,
            offset,
            length,
        }
    }

    fn attributes(self, register: Payload) -> Vec<Payload> {
        vec![
            register,
            Payload::Base(self.base),
            Payload::Offset(self.offset),
            Payload::Len(self.length),
        ]
    }
}

/// What conntrack says about a packet.
#[derive(Debug, Clone, Copy)]
pub(super) enum Conntrack {
    /// This node has the connection.
    Confirmed,
    New,
    Invalid,
}

/// A rule. A test applies to the value that was loaded last, and ends the rule if it fails.
#[derive(Debug, Clone, Default)]
pub(super) struct Rule(pub(super) Vec<Expressions>);

impl Rule {
    pub(super) fn load(self, field: Field) -> Self {
        self.concatenate(&[field], VALUE).0
    }

    pub(super) fn meta(self, key: MetaKey) -> Self {
        self.then(Expressions::Meta(vec![
            Meta::Key(key),
            Meta::DestinationRegister(VALUE.into()),
        ]))
    }

    pub(super) fn compare(self, operator: Operator, bytes: &[u8]) -> Self {
        self.then(Expressions::Cmp(vec![
            Cmp::SourceRegister(VALUE.into()),
            Cmp::Op(operator),
            Cmp::Data(value(bytes)),
        ]))
    }

    pub(super) fn is(self, bytes: &[u8]) -> Self {
        self.compare(Operator::Equal, bytes)
    }

    pub(super) fn protocol(self, number: u8) -> Self {
        self.meta(MetaKey::L4Proto).is(&[number])
    }

    pub(super) fn has_any<const N: usize>(self, bits: [u8; N]) -> Self {
        self.mask(bits, [0; N]).compare(Operator::NotEqual, &[0; N])
    }

    pub(super) fn has_none(self, bits: u8) -> Self {
        self.mask([bits], [0]).is(&[0])
    }

    pub(super) fn conntrack(self, what: Conntrack) -> Self {
        const STATE: u32 = 0;
        const STATUS: u32 = 2;
        let (key, bit): (u32, u32) = match what {
            Conntrack::Confirmed => (STATUS, 8),
            Conntrack::New => (STATE, 8),
            Conntrack::Invalid => (STATE, 1),
        };
        // NFTA_CT_DREG, _KEY
        self.other("ct", [number(1, VALUE), number(2, key)])
            .has_any(bit.to_ne_bytes())
    }

    pub(super) fn member_of(self, set: &str) -> Self {
        self.then(Expressions::Lookup(lookup(set)))
    }

    /// Adds the value to a set, or restarts its timeout there.
    pub(super) fn record_in(self, set: &str) -> Self {
        const UPDATE: u32 = 1;
        // NFTA_DYNSET_SET_NAME, _OP, _SREG_KEY
        self.other(
            "dynset",
            [
                DefaultNla::new(1, format!("{set}\0").into()),
                number(3, UPDATE),
                number(4, VALUE),
            ],
        )
    }

    pub(super) fn set_ttl(self, family: Family, ttl: u8) -> Self {
        const CHECKSUM: u32 = 10;
        let (offset, source) = (
            Layout::of(family).ttl,
            Payload::SourceRegister(VALUE.into()),
        );
        match family {
            // The kernel updates the checksum by 16-bit words, so we write the next byte too.
            Family::V4 => {
                let word = Field::network(offset, 2);
                let mut write = word.attributes(source);
                write.extend([
                    Payload::CsumType(ChecksumType::Inet),
                    Payload::CsumOffset(CHECKSUM),
                ]);
                self.load(word)
                    .mask([0, 0xff], [ttl, 0])
                    .then(Expressions::Payload(write))
            }
            Family::V6 => self
                .immediate(VALUE.into(), value(&[ttl]))
                .then(Expressions::Payload(
                    Field::network(offset, 1).attributes(source),
                )),
        }
    }

    /// `dup to KEY . jhash HASHED map @MAP drop`. The packet stays if the map lacks the key.
    pub(super) fn pass(self, map: &str, key: &[Field], hashed: &[Field]) -> Self {
        let (rule, bucket) = self.concatenate(key, VALUE);
        let (mut rule, end) = rule.concatenate(hashed, HASH_INPUT);
        if !hashed.is_empty() {
            // NFTA_HASH_SREG, _DREG, _LEN, _MODULUS, _SEED
            rule = rule.other(
                "hash",
                [
                    number(1, HASH_INPUT),
                    number(2, bucket),
                    number(3, 4 * (end - HASH_INPUT)),
                    number(4, BUCKETS),
                    number(5, HASH_SEED),
                ],
            );
        }
        let mut next_hop = lookup(map);
        next_hop.push(Lookup::DestinationRegister(VALUE.into()));
        // NFTA_DUP_SREG_ADDR
        rule.then(Expressions::Lookup(next_hop))
            .other("dup", [number(1, VALUE)])
            .discard()
    }

    pub(super) fn discard(self) -> Self {
        self.verdict(vec![VerdictAttribute::Code(Verdict::Other(DROP))])
    }

    pub(super) fn accept(self) -> Self {
        self.verdict(vec![VerdictAttribute::Code(Verdict::Other(ACCEPT))])
    }

    pub(super) fn goto(self, chain: &str) -> Self {
        self.immediate(Register::Verdict, goto(chain))
    }

    /// `vmap @MAP`
    pub(super) fn verdict_from(self, map: &str) -> Self {
        let mut verdict = lookup(map);
        verdict.push(Lookup::DestinationRegister(Register::Verdict));
        self.then(Expressions::Lookup(verdict))
    }

    /// An expression for which the netlink crate has no type.
    pub(super) fn other<const N: usize>(self, name: &str, attributes: [DefaultNla; N]) -> Self {
        self.then(Expressions::Other {
            expression_type: name.to_owned(),
            attributes: attributes.into(),
        })
    }

    /// Loads the fields from `register` on, and returns the next free register.
    fn concatenate(mut self, fields: &[Field], mut register: u32) -> (Self, u32) {
        for field in fields {
            self = self.then(Expressions::Payload(
                field.attributes(Payload::DestinationRegister(register.into())),
            ));
            register += field.length.div_ceil(4);
        }
        (self, register)
    }

    fn mask<const N: usize>(self, and: [u8; N], xor: [u8; N]) -> Self {
        self.then(Expressions::Bitwise(vec![
            Bitwise::SourceRegister(VALUE.into()),
            Bitwise::DestinationRegister(VALUE.into()),
            Bitwise::Length(N as u32),
            Bitwise::Mask(value(&and)),
            Bitwise::Xor(value(&xor)),
        ]))
    }

    fn verdict(self, verdict: Vec<VerdictAttribute>) -> Self {
        self.immediate(Register::Verdict, DataAttribute::Verdict(verdict))
    }

    fn immediate(self, register: Register, data: DataAttribute) -> Self {
        self.then(Expressions::Immediate(vec![
            Immediate::DestinationRegister(register),
            Immediate::Data(data),
        ]))
    }

    fn then(mut self, expression: Expressions) -> Self {
        self.0.push(expression);
        self
    }
}

fn lookup(set: &str) -> Vec<Lookup> {
    vec![
        Lookup::Set(set.to_owned()),
        Lookup::SourceRegister(VALUE.into()),
    ]
}

pub(super) fn goto(chain: &str) -> DataAttribute {
    DataAttribute::Verdict(vec![
        VerdictAttribute::Code(Verdict::Goto),
        VerdictAttribute::Chain(chain.to_owned()),
    ])
}

pub(super) fn value(bytes: &[u8]) -> DataAttribute {
    DataAttribute::Value(bytes.to_vec())
}

fn number(kind: u16, number: u32) -> DefaultNla {
    DefaultNla::new(kind, number.to_be_bytes().into())
}
