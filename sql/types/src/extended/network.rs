//! Network addresses: inet, an address with the length of its network's prefix, and cidr, a network.

use std::{
    fmt::Write,
    net::{Ipv4Addr, Ipv6Addr},
};

use bytes::{BufMut, BytesMut};
use sql_error::{SqlError, SqlResult, SqlState};

use super::{ExtendedValue, Reading};
use crate::{FormatSettings, Oid, SqlType, payload::Reader as PayloadReader, text::invalid_input, wire::WireReader};

/// Families as the binary format and rows number them.
const IPV4: u8 = 2;
const IPV6: u8 = 3;

/// A value of inet or cidr.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Network {
    /// The address from its first bit on; an IPv4 address is followed by zeros.
    address: [u8; 16],
    prefix: u8,
    v6: bool,
    cidr: bool,
}

impl Network {
    /// An address by its leftmost bits.
    pub fn new(address: u128, prefix: u8, v6: bool) -> Self {
        Self { address: address.to_be_bytes(), prefix, v6, cidr: false }
    }

    /// The address of a peer.
    pub fn of_peer(address: std::net::SocketAddr) -> Self {
        match address.ip().to_canonical() {
            std::net::IpAddr::V4(v4) => Self::new(u128::from(u32::from(v4)) << 96, 32, false),
            std::net::IpAddr::V6(v6) => Self::new(v6.into(), 128, true),
        }
    }

    /// The address, its first bit being the highest.
    pub fn bits(&self) -> u128 {
        u128::from_be_bytes(self.address)
    }

    /// Length of the network's prefix.
    pub fn prefix(&self) -> u8 {
        self.prefix
    }

    /// Whether this is an IPv6 address.
    pub fn is_v6(&self) -> bool {
        self.v6
    }

    /// Length of an address of this family in bits.
    pub fn width(&self) -> u8 {
        if self.v6 { 128 } else { 32 }
    }

    fn bytes(&self) -> usize {
        usize::from(self.width() / 8)
    }

    /// Ones for the bits of a network's prefix.
    pub fn mask(prefix: u8) -> u128 {
        u128::MAX.checked_shl(128 - u32::from(prefix)).unwrap_or(0)
    }

    /// The same as inet.
    pub fn as_inet(self) -> Self {
        Self { cidr: false, ..self }
    }

    /// The network that the address is in.
    pub fn as_cidr(self) -> Self {
        let network = self.bits() & Self::mask(self.prefix);
        Self { address: network.to_be_bytes(), cidr: true, ..self }
    }

    fn has_host(&self) -> bool {
        self.bits() & !Self::mask(self.prefix) != 0
    }

    /// The address without its prefix.
    pub fn write_host(&self, out: &mut String) {
        let [a, b, c, d, ..] = self.address;
        if self.v6 {
            write_v6(self.bits().into(), out)
        } else {
            put(out, format_args!("{}", Ipv4Addr::new(a, b, c, d)))
        }
    }

    /// Address and prefix, as a cast to text gives them.
    pub fn write_full(&self, out: &mut String) {
        self.write_host(out);
        put(out, format_args!("/{}", self.prefix));
    }

    /// A network without the parts behind its prefix.
    pub fn write_short(&self, out: &mut String) {
        if self.v6 {
            self.write_short_v6(out);
        } else {
            let shown = usize::from(self.prefix).div_ceil(8).max(1);
            let parts: Vec<String> = self.address[..shown].iter().map(u8::to_string).collect();
            out.push_str(&parts.join("."));
        }
        put(out, format_args!("/{}", self.prefix));
    }

    fn write_short_v6(&self, out: &mut String) {
        let groups = Ipv6Addr::from(self.bits()).segments();
        let shown = usize::from(self.prefix).div_ceil(16).max(2);
        let (start, length) = longest_zeros(&groups[..shown]);
        if self.prefix == 0 {
            return out.push_str("::");
        }
        let holds_v4 = start == 0 && length < shown && (length == 6 || (length == 5 && groups[5] == 0xffff));
        for (at, group) in groups[..shown].iter().enumerate() {
            if at >= start && at < start + length {
                out.push_str(if at == start { ":" } else { "" });
                out.push_str(if at + 1 == shown { ":" } else { "" });
                continue;
            }
            let [high, low] = group.to_be_bytes();
            match at {
                6 if holds_v4 => put(out, format_args!(":{high}.{low}")),
                7 if holds_v4 && self.prefix <= 120 => put(out, format_args!(".{high}")),
                7 if holds_v4 => put(out, format_args!(".{high}.{low}")),
                _ => put(out, format_args!("{}{group:x}", if at > 0 { ":" } else { "" })),
            }
        }
    }
}

fn put(out: &mut String, text: std::fmt::Arguments<'_>) {
    out.write_fmt(text).expect("a string takes every write");
}

/// Start and length of the first longest run of zeros.
fn longest_zeros(groups: &[u16]) -> (usize, usize) {
    let (mut best, mut run) = ((0, 0), 0);
    for (at, group) in groups.iter().enumerate() {
        run = if *group == 0 { run + 1 } else { 0 };
        if run > best.1 {
            best = (at + 1 - run, run);
        }
    }
    best
}

/// An IPv6 address; one that holds an IPv4 address ends as that does.
fn write_v6(address: Ipv6Addr, out: &mut String) {
    let groups = address.segments();
    let (start, length) = match longest_zeros(&groups) {
        (_, 0 | 1) => (8, 0),
        run => run,
    };
    let holds_v4 =
        start == 0 && (length == 6 || (length == 7 && groups[7] != 1) || (length == 5 && groups[5] == 0xffff));
    for (at, group) in groups.iter().enumerate() {
        if at >= start && at < start + length {
            out.push_str(if at == start { ":" } else { "" });
            continue;
        }
        out.push_str(if at > 0 { ":" } else { "" });
        if at == 6 && holds_v4 {
            let [.., a, b, c, d] = address.octets();
            return put(out, format_args!("{}", Ipv4Addr::new(a, b, c, d)));
        }
        put(out, format_args!("{group:x}"));
    }
    out.push_str(if length > 0 && start + length == 8 { ":" } else { "" });
}

/// Reads an address; `None` unless it is one.
fn parse(text: &str, cidr: bool) -> Option<Network> {
    let (address, prefix) = match text.split_once('/') {
        Some((address, prefix)) => (address, Some(prefix)),
        None => (text, None),
    };
    let digits = |prefix: &str| !prefix.is_empty() && prefix.bytes().all(|byte| byte.is_ascii_digit());
    let prefix = match prefix {
        Some(prefix) if digits(prefix) => Some(prefix.parse::<u8>().ok()?),
        Some(_) => return None,
        None => None,
    };
    if text.contains(':') {
        let zeros = text.split_once('/').is_some_and(|(_, prefix)| prefix.len() > 1 && prefix.starts_with('0'));
        let address: Ipv6Addr = address.parse().ok()?;
        let prefix = prefix.unwrap_or(128);
        return (prefix <= 128 && !zeros).then(|| Network::new(address.into(), prefix, true));
    }
    let octets = match address.strip_prefix("0x").or_else(|| address.strip_prefix("0X")) {
        Some(hex) if cidr => hex_octets(hex)?,
        _ => octets(address)?,
    };
    let prefix = match prefix {
        Some(prefix) => prefix,
        None if cidr => class_prefix(&octets),
        None if octets.len() == 4 => 32,
        None => return None,
    };
    // A prefix must not reach beyond what is written, but for a part of an octet.
    if prefix > 32 || (!cidr && usize::from(prefix / 8) > octets.len()) {
        return None;
    }
    let mut bytes = [0; 16];
    bytes[..octets.len()].copy_from_slice(&octets);
    Some(Network::new(u128::from_be_bytes(bytes), prefix, false))
}

fn octets(text: &str) -> Option<Vec<u8>> {
    let octet = |part: &str| {
        let digits = !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
        digits
            .then(|| part.trim_start_matches('0'))
            .and_then(|part| if part.is_empty() { Some(0) } else { part.parse().ok() })
    };
    text.split('.').map(octet).collect::<Option<Vec<u8>>>().filter(|octets| octets.len() <= 4)
}

fn hex_octets(text: &str) -> Option<Vec<u8>> {
    if text.is_empty() || text.len() > 8 || !text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    let padded = if text.len() % 2 == 1 { format!("{text}0") } else { text.to_owned() };
    (0..padded.len() / 2).map(|at| u8::from_str_radix(&padded[at * 2..at * 2 + 2], 16).ok()).collect()
}

/// The prefix of a network that does not say one: its class, but no less than the octets that are written.
fn class_prefix(octets: &[u8]) -> u8 {
    let class = match octets.first() {
        Some(240..) => 32,
        Some(224..) => 8,
        Some(192..) => 24,
        Some(128..) => 16,
        _ => 8,
    };
    let prefix = class.max(octets.len() as u8 * 8);
    if prefix == 8 && octets.first() == Some(&224) { 4 } else { prefix }
}

fn right_of_mask(message: String, state: SqlState) -> SqlError {
    SqlError::new(state, message).with_detail("Value has bits set to right of mask.")
}

impl ExtendedValue for Network {
    fn is_type(oid: Oid) -> bool {
        matches!(oid, Oid::INET | Oid::CIDR)
    }

    fn oid(&self) -> Oid {
        if self.cidr { Oid::CIDR } else { Oid::INET }
    }

    fn read(text: &str, sql_type: SqlType, _: Reading<'_>) -> SqlResult<Self> {
        let cidr = sql_type.oid == Oid::CIDR;
        let found = parse(text, cidr).ok_or_else(|| invalid_input(if cidr { "cidr" } else { "inet" }, text))?;
        if cidr && found.has_host() {
            return Err(right_of_mask(format!("invalid cidr value: \"{text}\""), SqlState::InvalidTextRepresentation));
        }
        Ok(Self { cidr, ..found })
    }

    fn write(&self, _: &FormatSettings, out: &mut String) {
        if self.cidr || self.prefix != self.width() { self.write_full(out) } else { self.write_host(out) }
    }

    /// The family, the network, the prefix, the address.
    fn write_key(&self, out: &mut Vec<u8>) -> SqlResult<()> {
        let network = self.bits() & Self::mask(self.prefix);
        out.push(if self.v6 { IPV6 } else { IPV4 });
        out.extend_from_slice(&network.to_be_bytes()[..self.bytes()]);
        out.push(self.prefix);
        out.extend_from_slice(&self.address[..self.bytes()]);
        Ok(())
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&[if self.v6 { IPV6 } else { IPV4 }, self.prefix, self.cidr.into()]);
        out.extend_from_slice(&self.address[..self.bytes()]);
    }

    fn decode(reader: &mut PayloadReader<'_>) -> SqlResult<Self> {
        let [family, prefix, cidr] = reader.array()?;
        let mut found = Self { address: [0; 16], prefix, v6: family == IPV6, cidr: cidr != 0 };
        let length = found.bytes();
        found.address[..length].copy_from_slice(reader.take(length)?);
        found.prefix = prefix.min(found.width());
        Ok(found)
    }

    fn send(&self, out: &mut BytesMut) -> SqlResult<()> {
        out.put_slice(&[if self.v6 { IPV6 } else { IPV4 }, self.prefix, self.cidr.into(), self.bytes() as u8]);
        out.put_slice(&self.address[..self.bytes()]);
        Ok(())
    }

    fn receive(reader: &mut WireReader<'_>, oid: Oid) -> SqlResult<Self> {
        let (cidr, kind) = (oid == Oid::CIDR, if oid == Oid::CIDR { "cidr" } else { "inet" });
        let invalid = |what: &str| {
            let message = format!("invalid {what} in external \"{kind}\" value");
            SqlError::new(SqlState::InvalidBinaryRepresentation, message)
        };
        // Whether a value is a network is said by its type, not by the flag that is sent.
        let [family, prefix, _, length] = reader.array()?;
        if !matches!(family, IPV4 | IPV6) {
            return Err(invalid("address family"));
        }
        let mut found = Self { address: [0; 16], prefix, v6: family == IPV6, cidr };
        if prefix > found.width() {
            return Err(invalid("bits"));
        }
        if usize::from(length) != found.bytes() {
            return Err(invalid("length"));
        }
        found.address[..usize::from(length)].copy_from_slice(reader.take(usize::from(length))?);
        if cidr && found.has_host() {
            let message = "invalid external \"cidr\" value".to_owned();
            return Err(right_of_mask(message, SqlState::InvalidBinaryRepresentation));
        }
        Ok(found)
    }

    fn size(&self) -> usize {
        3 + self.bytes()
    }
}
