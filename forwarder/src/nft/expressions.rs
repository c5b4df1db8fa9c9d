//! Builds a rule from the expressions of the kernel's nftables machine. Pure.

use std::net::{IpAddr, SocketAddr};

use ferrolb_core::forwarding::Action;
use ferrolb_core::range::Family;
use ipnet::IpNet;
use netlink_packet_core::DefaultNla;
use netlink_packet_netfilter::nftables::{
    Bitwise, ChecksumType, Cmp, DataAttribute, Expressions, Immediate, Lookup, Meta, MetaKey,
    Operator, Payload, Register, Verdict,
};

use super::attributes::{goto, number, text, to_chain, value, verdict};
use super::family::{Layout, octets};
use super::field::{Field, PROTOCOL, destination, source};

/// The first 32-bit register. A value longer than four bytes fills the following registers too.
pub(super) const VALUE: u32 = 8;
/// The input of the hash, behind the longest map key.
const HASH_INPUT: u32 = VALUE + 8;
/// Without a seed, each kernel would choose a random one.
const BUCKET_SEED: u32 = 1;
/// The choice of an endpoint must not depend on the choice of a node.
const ENDPOINT_SEED: u32 = 2;
pub(crate) const BUCKETS: u32 = 256;

/// `NFT_OBJECT_COUNTER`
pub(crate) const COUNTER: u32 = 1;
/// The offset of the checksum in an IPv4 header.
const CHECKSUM: u32 = 10;
const DROP: u32 = 0;
const ACCEPT: u32 = 1;
const LINK_HEADER: u32 = 0;
const NETWORK_HEADER: u32 = 1;
const TRANSPORT_HEADER: u32 = 2;

/// What conntrack says about a packet.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Conntrack {
    /// The packet is not the first of its flow on this node.
    Confirmed,
    /// This node serves the connection: NAT has chosen an endpoint, or an endpoint has replied.
    Served,
    New,
    /// The endpoint has replied, at the latest with this packet.
    Established,
    Invalid,
    /// NAT has changed the connection's destination.
    Translated,
}

/// A rule. A test applies to the value that was loaded last, and ends the rule if it fails.
#[derive(Debug, Clone, Default)]
pub(crate) struct Rule(pub(crate) Vec<Expressions>);

impl Rule {
    /// Matches a packet from a link in this lease, and loads its destination.
    pub(crate) fn arrives(family: Family, lease: &str) -> Self {
        Self::default()
            .load(Field::Meta(MetaKey::Iif))
            .member_of(lease)
            .load(destination(family))
    }

    pub(crate) fn load(self, field: Field) -> Self {
        self.load_all(&[field])
    }

    /// Loads the fields as one key.
    pub(crate) fn load_all(self, fields: &[Field]) -> Self {
        self.concatenate(fields, VALUE).0
    }

    pub(crate) fn compare(self, operator: Operator, bytes: &[u8]) -> Self {
        self.then(Expressions::Cmp(vec![
            Cmp::SourceRegister(VALUE.into()),
            Cmp::Op(operator),
            Cmp::Data(value(bytes)),
        ]))
    }

    pub(crate) fn is(self, bytes: &[u8]) -> Self {
        self.compare(Operator::Equal, bytes)
    }

    pub(crate) fn protocol(self, number: u8) -> Self {
        self.load(PROTOCOL).is(&[number])
    }

    pub(crate) fn has_any<const N: usize>(self, bits: [u8; N]) -> Self {
        self.mask(&bits, &[0; N])
            .compare(Operator::NotEqual, &[0; N])
    }

    /// `VALUE & mask == bytes`
    pub(crate) fn masked_is(self, mask: &[u8], bytes: &[u8]) -> Self {
        self.mask(mask, &vec![0; mask.len()]).is(bytes)
    }

    pub(crate) fn comes_from(self, range: IpNet) -> Self {
        self.load(source(Family::of(range.addr())))
            .masked_is(&octets(range.netmask()), &octets(range.network()))
    }

    /// Matches share number `index` of `count` equal shares.
    pub(crate) fn hashes_to(self, hashed: &[Field], index: u32, count: u32) -> Self {
        let rule = self.hash(hashed, VALUE, count, ENDPOINT_SEED);
        rule.is(&index.to_ne_bytes())
    }

    pub(crate) fn add_mark(self, bits: u32) -> Self {
        self.load(Field::Meta(MetaKey::Mark))
            .mask(&(!bits).to_ne_bytes(), &bits.to_ne_bytes())
            .store_mark()
    }

    pub(crate) fn set_mark(self, mark: u32) -> Self {
        self.immediate(VALUE.into(), value(&mark.to_ne_bytes()))
            .store_mark()
    }

    pub(crate) fn dnat(self, to: SocketAddr) -> Self {
        const PORT: u32 = VALUE + 4;
        let [kind, family, address] = dnat_attributes(to.ip());
        self.immediate(VALUE.into(), value(&octets(to.ip())))
            .immediate(PORT.into(), value(&to.port().to_be_bytes()))
            // NFTA_NAT_REG_PROTO_MIN
            .other("nat", [kind, family, address, number(5, PORT)])
    }

    pub(crate) fn dnat_address(self, to: IpAddr) -> Self {
        self.immediate(VALUE.into(), value(&octets(to)))
            .other("nat", dnat_attributes(to))
    }

    /// `counter name ACTION`
    pub(crate) fn count(self, action: Action) -> Self {
        // NFTA_OBJREF_IMM_TYPE, _IMM_NAME
        self.other("objref", [number(1, COUNTER), text(2, action.label())])
    }

    pub(crate) fn conntrack(self, what: Conntrack) -> Self {
        const STATE: u32 = 0;
        const STATUS: u32 = 2;
        let (key, bit): (u32, u32) = match what {
            Conntrack::Confirmed => (STATUS, 8),
            Conntrack::Served => (STATUS, 32 | 2),
            Conntrack::New => (STATE, 8),
            Conntrack::Established => (STATE, 2),
            Conntrack::Invalid => (STATE, 1),
            Conntrack::Translated => (STATUS, 32),
        };
        // NFTA_CT_DREG, _KEY
        self.other("ct", [number(1, VALUE), number(2, key)])
            .has_any(bit.to_ne_bytes())
    }

    /// `ct direction reply`
    pub(crate) fn in_reply(self) -> Self {
        const DIRECTION: u32 = 1;
        self.other("ct", [number(1, VALUE), number(2, DIRECTION)])
            .is(&[1])
    }

    pub(crate) fn member_of(self, set: &str) -> Self {
        self.then(Expressions::Lookup(lookup(set)))
    }

    /// Adds the value to a set, or restarts its timeout there.
    pub(crate) fn record_in(self, set: &str) -> Self {
        const UPDATE: u32 = 1;
        self.change_set(set, UPDATE)
    }

    pub(crate) fn delete_from(self, set: &str) -> Self {
        const DELETE: u32 = 2;
        self.change_set(set, DELETE)
    }

    pub(crate) fn set_ttl(self, family: Family, ttl: u8) -> Self {
        let offset = Layout::of(family).ttl;
        let source = Payload::SourceRegister(VALUE.into());
        match family {
            // The kernel updates the checksum by 16-bit words, so we write the next byte too.
            Family::V4 => self
                .load(Field::Network { offset, length: 2 })
                .mask(&[0, 0xff], &[ttl, 0])
                .store(payload(source, NETWORK_HEADER, offset, 2), CHECKSUM),
            Family::V6 => self
                .immediate(VALUE.into(), value(&[ttl]))
                .then(Expressions::Payload(payload(
                    source,
                    NETWORK_HEADER,
                    offset,
                    1,
                ))),
        }
    }

    /// `ip frag-off set ip frag-off & 0xbfff`
    pub(crate) fn allow_fragments(self) -> Self {
        let (offset, length) = (6, 2);
        let flags = payload(
            Payload::SourceRegister(VALUE.into()),
            NETWORK_HEADER,
            offset,
            length,
        );
        let without_df = self
            .load(Field::Network { offset, length })
            .mask(&[0xbf, 0xff], &[0, 0]);
        without_df.store(flags, CHECKSUM)
    }

    /// Loads `KEY . jhash HASHED`.
    pub(crate) fn load_with_bucket(self, key: &[Field], hashed: &[Field]) -> Self {
        let (rule, bucket) = self.concatenate(key, VALUE);
        if hashed.is_empty() {
            rule
        } else {
            rule.hash(hashed, bucket, BUCKETS, BUCKET_SEED)
        }
    }

    pub(crate) fn dup_by(self, map: &str) -> Self {
        let mut next_hop = lookup(map);
        next_hop.push(Lookup::DestinationRegister(VALUE.into()));
        // NFTA_DUP_SREG_ADDR
        self.then(Expressions::Lookup(next_hop))
            .other("dup", [number(1, VALUE)])
    }

    pub(crate) fn discard(self) -> Self {
        self.immediate(Register::Verdict, verdict(DROP))
    }

    /// `reject with tcp reset`
    pub(crate) fn reset(self) -> Self {
        // NFTA_REJECT_TYPE, NFT_REJECT_TCP_RST
        self.other("reject", [number(1, 1)])
    }

    pub(crate) fn accept(self) -> Self {
        self.immediate(Register::Verdict, verdict(ACCEPT))
    }

    pub(crate) fn goto(self, chain: &str) -> Self {
        self.immediate(Register::Verdict, goto(chain))
    }

    pub(crate) fn jump(self, chain: &str) -> Self {
        self.immediate(Register::Verdict, to_chain(Verdict::Jump, chain))
    }

    /// `vmap @MAP`
    pub(crate) fn verdict_from(self, map: &str) -> Self {
        let mut verdict = lookup(map);
        verdict.push(Lookup::DestinationRegister(Register::Verdict));
        self.then(Expressions::Lookup(verdict))
    }

    /// An expression for which the netlink crate has no type.
    pub(crate) fn other<const N: usize>(self, name: &str, attributes: [DefaultNla; N]) -> Self {
        self.then(other(name, attributes))
    }

    /// Loads the fields from `register` on, and returns the next free register.
    fn concatenate(mut self, fields: &[Field], mut register: u32) -> (Self, u32) {
        for field in fields {
            self.0.push(read(*field, register));
            register += field.registers();
        }
        (self, register)
    }

    fn hash(self, hashed: &[Field], register: u32, modulus: u32, seed: u32) -> Self {
        let (rule, end) = self.concatenate(hashed, HASH_INPUT);
        // NFTA_HASH_SREG, _DREG, _LEN, _MODULUS, _SEED
        rule.other(
            "hash",
            [
                number(1, HASH_INPUT),
                number(2, register),
                number(3, 4 * (end - HASH_INPUT)),
                number(4, modulus),
                number(5, seed),
            ],
        )
    }

    fn mask(self, and: &[u8], xor: &[u8]) -> Self {
        self.then(Expressions::Bitwise(vec![
            Bitwise::SourceRegister(VALUE.into()),
            Bitwise::DestinationRegister(VALUE.into()),
            Bitwise::Length(and.len() as u32),
            Bitwise::Mask(value(and)),
            Bitwise::Xor(value(xor)),
        ]))
    }

    fn change_set(self, set: &str, operation: u32) -> Self {
        // NFTA_DYNSET_SET_NAME, _OP, _SREG_KEY
        self.other(
            "dynset",
            [text(1, set), number(3, operation), number(4, VALUE)],
        )
    }

    /// Writes to the packet, and updates the checksum at this offset.
    fn store(self, mut write: Vec<Payload>, checksum: u32) -> Self {
        write.push(Payload::CsumType(ChecksumType::Inet));
        write.push(Payload::CsumOffset(checksum));
        self.then(Expressions::Payload(write))
    }

    fn store_mark(self) -> Self {
        self.then(Expressions::Meta(vec![
            Meta::Key(MetaKey::Mark),
            Meta::SourceRegister(VALUE.into()),
        ]))
    }

    pub(super) fn immediate(self, register: Register, data: DataAttribute) -> Self {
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

/// The expression that loads a field into a register.
fn read(field: Field, register: u32) -> Expressions {
    let into = Payload::DestinationRegister(register.into());
    match field {
        Field::EthernetType => Expressions::Payload(payload(into, LINK_HEADER, 12, 2)),
        Field::Network { offset, length } => {
            Expressions::Payload(payload(into, NETWORK_HEADER, offset, length))
        }
        Field::Transport { offset, length } => {
            Expressions::Payload(payload(into, TRANSPORT_HEADER, offset, length))
        }
        Field::Meta(key) => {
            let into = Meta::DestinationRegister(register.into());
            Expressions::Meta(vec![Meta::Key(key), into])
        }
        // NFT_CT_SRC_IP, _SRC_IP6, _PROTO_SRC
        Field::TrackedAddress(end, Family::V4) => tracked(end.place(19), register),
        Field::TrackedAddress(end, Family::V6) => tracked(end.place(21), register),
        Field::TrackedPort(end) => tracked(end.place(11), register),
    }
}

fn tracked((key, direction): (u32, u8), register: u32) -> Expressions {
    // NFTA_CT_DREG, _KEY, _DIRECTION
    let direction = DefaultNla::new(3, vec![direction]);
    other("ct", [number(1, register), number(2, key), direction])
}

fn dnat_attributes(to: IpAddr) -> [DefaultNla; 3] {
    const DNAT: u32 = 1;
    let family = u8::from(Layout::of(Family::of(to)).table).into();
    // NFTA_NAT_TYPE, _FAMILY, _REG_ADDR_MIN
    [number(1, DNAT), number(2, family), number(3, VALUE)]
}

fn other<const N: usize>(name: &str, attributes: [DefaultNla; N]) -> Expressions {
    Expressions::Other {
        expression_type: name.to_owned(),
        attributes: attributes.into(),
    }
}

fn payload(register: Payload, base: u32, offset: u32, length: u32) -> Vec<Payload> {
    vec![
        register,
        Payload::Base(base),
        Payload::Offset(offset),
        Payload::Len(length),
    ]
}

fn lookup(set: &str) -> Vec<Lookup> {
    vec![
        Lookup::Set(set.to_owned()),
        Lookup::SourceRegister(VALUE.into()),
    ]
}
