//! Functions and operators on network and hardware addresses.

use std::net::SocketAddr;

use sql_error::{SqlError, SqlResult, SqlState};
use types::{
    Oid,
    extended::{Mac, Mac8, Network},
};

use crate::{
    EvalContext, Function,
    table::{function, operator},
    value::{Answer, one, two},
};

const A: Oid = Oid::INET;
const N: Oid = Oid::CIDR;
const B: Oid = Oid::BOOL;
const T: Oid = Oid::TEXT;
const M: Oid = Oid::MACADDR;
const M8: Oid = Oid::MACADDR8;

fn invalid(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::InvalidParameterValue, message)
}

fn text(address: &Network, write: fn(&Network, &mut String)) -> String {
    let mut out = String::new();
    write(address, &mut out);
    out
}

/// An address of the same family with this prefix.
fn with_bits(address: &Network, bits: u128, prefix: u8) -> Network {
    // Behind an IPv4 address there are no bits.
    Network::new(bits & Network::mask(address.width()), prefix, address.is_v6())
}

fn broadcast(address: &Network) -> Network {
    with_bits(address, address.bits() | !Network::mask(address.prefix()), address.prefix())
}

fn netmask(address: &Network) -> Network {
    with_bits(address, Network::mask(address.prefix()), address.width())
}

fn hostmask(address: &Network) -> Network {
    with_bits(address, !Network::mask(address.prefix()), address.width())
}

/// -1 stands for the whole address.
fn set_masklen(address: &Network, prefix: i32) -> SqlResult<Network> {
    let width = address.width();
    let wanted = if prefix == -1 { Some(width) } else { u8::try_from(prefix).ok() };
    match wanted.filter(|wanted| *wanted <= width) {
        Some(wanted) => Ok(with_bits(address, address.bits(), wanted)),
        None => Err(invalid(format!("invalid mask length: {prefix}"))),
    }
}

/// Whether `a` begins with the network of `b`.
fn within(a: &Network, b: &Network) -> bool {
    a.is_v6() == b.is_v6() && (a.bits() ^ b.bits()) & Network::mask(b.prefix()) == 0
}

/// The smallest network that holds both.
fn merge(a: &Network, b: &Network) -> SqlResult<Network> {
    if a.is_v6() != b.is_v6() {
        return Err(invalid("cannot merge addresses from different families"));
    }
    let common = (a.bits() ^ b.bits()).leading_zeros() as u8;
    Ok(with_bits(a, a.bits(), common.min(a.prefix()).min(b.prefix())).as_cidr())
}

fn combine(a: &Network, b: &Network, name: &str, of: fn(u128, u128) -> u128) -> SqlResult<Network> {
    if a.is_v6() != b.is_v6() {
        return Err(invalid(format!("cannot {name} inet values of different sizes")));
    }
    Ok(with_bits(a, of(a.bits(), b.bits()), a.prefix().max(b.prefix())))
}

fn result_out_of_range() -> SqlError {
    SqlError::new(SqlState::NumericValueOutOfRange, "result is out of range")
}

/// The address that many places further.
fn add(address: &Network, count: i64) -> SqlResult<Network> {
    let unused = 128 - u32::from(address.width());
    let value = (address.bits() >> unused).checked_add_signed(count.into()).ok_or_else(result_out_of_range)?;
    if value > u128::MAX >> unused {
        return Err(result_out_of_range());
    }
    Ok(with_bits(address, value << unused, address.prefix()))
}

fn subtract(address: &Network, count: i64) -> SqlResult<Network> {
    // The least number has no counterpart; going there in two steps is the same.
    match count.checked_neg() {
        Some(count) => add(address, count),
        None => add(&add(address, i64::MAX)?, 1),
    }
}

fn difference(a: &Network, b: &Network) -> SqlResult<i64> {
    if a.is_v6() != b.is_v6() {
        return Err(invalid("cannot subtract inet values of different sizes"));
    }
    let unused = 128 - u32::from(a.width());
    let (a, b) = (a.bits() >> unused, b.bits() >> unused);
    let apart = i128::try_from(a.abs_diff(b)).map_err(|_| result_out_of_range())?;
    i64::try_from(if a < b { -apart } else { apart }).map_err(|_| result_out_of_range())
}

/// Operators on addresses.
pub(crate) static OPERATORS: &[Function] = &[
    operator("network_sub", "<<", &[A; 2], B, |_, args| {
        two(args, |a: &Network, b: &Network| a.prefix() > b.prefix() && within(a, b))
    }),
    operator("network_subeq", "<<=", &[A; 2], B, |_, args| {
        two(args, |a: &Network, b: &Network| a.prefix() >= b.prefix() && within(a, b))
    }),
    operator("network_sup", ">>", &[A; 2], B, |_, args| {
        two(args, |a: &Network, b: &Network| a.prefix() < b.prefix() && within(b, a))
    }),
    operator("network_supeq", ">>=", &[A; 2], B, |_, args| {
        two(args, |a: &Network, b: &Network| a.prefix() <= b.prefix() && within(b, a))
    }),
    operator("network_overlap", "&&", &[A; 2], B, |_, args| {
        two(args, |a: &Network, b: &Network| if a.prefix() < b.prefix() { within(b, a) } else { within(a, b) })
    }),
    operator("inetnot", "~", &[A], A, |_, args| one(args, |a: &Network| with_bits(a, !a.bits(), a.prefix()))),
    operator("inetand", "&", &[A; 2], A, |_, args| {
        two(args, |a: &Network, b: &Network| combine(a, b, "AND", |a, b| a & b))
    }),
    operator("inetor", "|", &[A; 2], A, |_, args| {
        two(args, |a: &Network, b: &Network| combine(a, b, "OR", |a, b| a | b))
    }),
    operator("inetpl", "+", &[A, Oid::INT8], A, |_, args| two(args, add)),
    operator("int8pl_inet", "+", &[Oid::INT8, A], A, |_, args| two(args, |count: i64, a: &Network| add(a, count))),
    operator("inetmi_int8", "-", &[A, Oid::INT8], A, |_, args| two(args, subtract)),
    operator("inetmi", "-", &[A; 2], Oid::INT8, |_, args| two(args, difference)),
];

/// Functions on addresses.
pub(crate) static FUNCTIONS: &[Function] = &[
    function("abbrev", &[A], T, |_, args| {
        one(args, |a: &Network| {
            text(a, if a.prefix() == a.width() { Network::write_host } else { Network::write_full })
        })
    }),
    function("abbrev", &[N], T, |_, args| one(args, |a: &Network| text(a, Network::write_short))),
    function("host", &[A], T, |_, args| one(args, |a: &Network| text(a, Network::write_host))),
    function("text", &[A], T, |_, args| one(args, |a: &Network| text(a, Network::write_full))),
    function("family", &[A], Oid::INT4, |_, args| one(args, |a: &Network| if a.is_v6() { 6 } else { 4 })),
    function("masklen", &[A], Oid::INT4, |_, args| one(args, |a: &Network| i32::from(a.prefix()))),
    function("broadcast", &[A], A, |_, args| one(args, broadcast)),
    function("netmask", &[A], A, |_, args| one(args, netmask)),
    function("hostmask", &[A], A, |_, args| one(args, hostmask)),
    function("network", &[A], N, |_, args| one(args, |a: &Network| a.as_cidr())),
    function("cidr", &[A], N, |_, args| one(args, |a: &Network| a.as_cidr())),
    function("set_masklen", &[A, Oid::INT4], A, |_, args| two(args, set_masklen)),
    function("set_masklen", &[N, Oid::INT4], N, |_, args| {
        two(args, |a: &Network, prefix: i32| set_masklen(a, prefix).map(Network::as_cidr))
    }),
    function("inet_merge", &[A; 2], N, |_, args| two(args, merge)),
    function("inet_same_family", &[A; 2], B, |_, args| two(args, |a: &Network, b: &Network| a.is_v6() == b.is_v6())),
];

fn client(env: &EvalContext) -> Option<SocketAddr> {
    env.host.as_deref()?.client()
}

fn server(env: &EvalContext) -> Option<SocketAddr> {
    env.host.as_deref()?.server()
}

/// Both ends of the connection.
pub(crate) static CONNECTION: &[Function] = &[
    function("inet_client_addr", &[], A, |env, _| client(env).map(Network::of_peer).answer()).lenient().stable(),
    function("inet_server_addr", &[], A, |env, _| server(env).map(Network::of_peer).answer()).lenient().stable(),
    function("inet_client_port", &[], Oid::INT4, |env, _| client(env).map(port).answer()).lenient().stable(),
    function("inet_server_port", &[], Oid::INT4, |env, _| server(env).map(port).answer()).lenient().stable(),
];

fn port(address: SocketAddr) -> i32 {
    address.port().into()
}

fn bytewise<const L: usize>(a: [u8; L], b: [u8; L], of: fn(u8, u8) -> u8) -> [u8; L] {
    std::array::from_fn(|at| of(a[at], b[at]))
}

/// Keeps the first three bytes, which name the manufacturer.
fn manufacturer<const L: usize>(bytes: [u8; L]) -> [u8; L] {
    std::array::from_fn(|at| if at < 3 { bytes[at] } else { 0 })
}

/// Marks an address as locally administered, as IPv6 wants it.
fn set_seventh_bit(Mac8(mut bytes): Mac8) -> Mac8 {
    bytes[0] |= 0x02;
    Mac8(bytes)
}

/// Hardware addresses.
pub(crate) static HARDWARE: &[Function] = &[
    operator("macaddr_not", "~", &[M], M, |_, args| one(args, |a: &Mac| Mac(a.0.map(|byte| !byte)))),
    operator("macaddr_and", "&", &[M; 2], M, |_, args| {
        two(args, |a: &Mac, b: &Mac| Mac(bytewise(a.0, b.0, |a, b| a & b)))
    }),
    operator("macaddr_or", "|", &[M; 2], M, |_, args| {
        two(args, |a: &Mac, b: &Mac| Mac(bytewise(a.0, b.0, |a, b| a | b)))
    }),
    operator("macaddr8_not", "~", &[M8], M8, |_, args| one(args, |a: &Mac8| Mac8(a.0.map(|byte| !byte)))),
    operator("macaddr8_and", "&", &[M8; 2], M8, |_, args| {
        two(args, |a: &Mac8, b: &Mac8| Mac8(bytewise(a.0, b.0, |a, b| a & b)))
    }),
    operator("macaddr8_or", "|", &[M8; 2], M8, |_, args| {
        two(args, |a: &Mac8, b: &Mac8| Mac8(bytewise(a.0, b.0, |a, b| a | b)))
    }),
    function("trunc", &[M], M, |_, args| one(args, |a: &Mac| Mac(manufacturer(a.0)))),
    function("trunc", &[M8], M8, |_, args| one(args, |a: &Mac8| Mac8(manufacturer(a.0)))),
    function("macaddr", &[M8], M, |_, args| one(args, |a: &Mac8| Mac::try_from(*a))),
    function("macaddr8", &[M], M8, |_, args| one(args, |a: &Mac| Mac8::from(*a))),
    function("macaddr8_set7bit", &[M8], M8, |_, args| one(args, |a: &Mac8| set_seventh_bit(*a))),
];
