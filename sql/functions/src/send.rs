//! Values as the bytes of their binary format: `int8send`, `uuid_send` and their kin.

use bytes::BytesMut;
use sql_error::SqlResult;
use types::{Datum, Oid, SqlType, wire::encode_binary};

use crate::{EvalContext, Function, table::function, value::mismatch};

fn send(env: &EvalContext, args: &[Datum], oid: Oid) -> SqlResult<Datum> {
    let [value] = args else { return Err(mismatch(args)) };
    let mut bytes = BytesMut::new();
    encode_binary(value, SqlType::new(oid), &env.format, &mut bytes)?;
    Ok(Datum::Bytes(bytes.as_ref().into()))
}

macro_rules! senders {
    ($($name:literal $oid:ident;)*) => { &[$(
        function($name, &[Oid::$oid], Oid::BYTEA, |env, args| send(env, args, Oid::$oid)),
    )*] };
}

/// Binary formats that depend on the value alone.
pub(crate) static SEND: &[Function] = senders! {
    "boolsend" BOOL;
    "byteasend" BYTEA;
    "charsend" CHAR;
    "int2send" INT2;
    "int4send" INT4;
    "int8send" INT8;
    "oidsend" OID;
    "float4send" FLOAT4;
    "float8send" FLOAT8;
    "numeric_send" NUMERIC;
    "date_send" DATE;
    "time_send" TIME;
    "timetz_send" TIMETZ;
    "timestamp_send" TIMESTAMP;
    "timestamptz_send" TIMESTAMPTZ;
    "interval_send" INTERVAL;
    "uuid_send" UUID;
    "json_send" JSON;
    "jsonb_send" JSONB;
    "jsonpath_send" JSONPATH;
    "bit_send" BIT;
    "varbit_send" VARBIT;
    "inet_send" INET;
    "cidr_send" CIDR;
    "macaddr_send" MACADDR;
    "macaddr8_send" MACADDR8;
    "cash_send" MONEY;
    "tsvectorsend" TSVECTOR;
    "tsquerysend" TSQUERY;
    "pg_lsn_send" PG_LSN;
    "xid8send" XID8;
    "tidsend" TID;
    "point_send" POINT;
    "lseg_send" LSEG;
    "path_send" PATH;
    "box_send" BOX;
    "poly_send" POLYGON;
    "line_send" LINE;
    "circle_send" CIRCLE;
};

macro_rules! text_senders {
    ($($name:literal $oid:ident;)*) => { &[$(
        function($name, &[Oid::$oid], Oid::BYTEA, |env, args| send(env, args, Oid::$oid)).stable(),
    )*] };
}

/// Those that depend on the client's encoding, too.
pub(crate) static SEND_TEXT: &[Function] = text_senders! {
    "xml_send" XML;
    "textsend" TEXT;
    "varcharsend" VARCHAR;
    "bpcharsend" BPCHAR;
    "namesend" NAME;
};
