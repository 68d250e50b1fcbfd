//! json_agg, jsonb_agg, json_object_agg and jsonb_object_agg.

use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, json_scan::members, text::normalize_jsonb};

use super::aggregate;
use crate::{
    Accumulator, Aggregate, EvalContext,
    json::{write_json, write_key},
    sql_json::check_unique,
    value::mismatch,
};

/// Elements or members as json text, without the brackets.
#[derive(Debug)]
struct Pieces {
    text: Option<String>,
    object: bool,
    binary: bool,
    /// NULL values are left out.
    strict: bool,
    /// No key may come twice.
    unique: bool,
    /// Values are rows as json objects.
    rows: bool,
    /// How values become text. Values arrive in UTC: aggregates run where there is no session.
    env: EvalContext,
}

impl Pieces {
    /// The words of an aggregate's name say what it does.
    fn of(name: &str) -> Box<dyn Accumulator> {
        let [object, binary, strict, unique, rows] =
            ["object", "jsonb", "strict", "unique", "rows"].map(|word| name.contains(word));
        Box::new(Self { text: None, object, binary, strict, unique, rows, env: EvalContext::without_session() })
    }

    fn push_piece(&mut self, piece: &str) {
        match &mut self.text {
            None => self.text = Some(piece.to_owned()),
            Some(text) if text.is_empty() || piece.is_empty() => text.push_str(piece),
            Some(text) => {
                text.push_str(", ");
                text.push_str(piece);
            }
        }
    }
}

impl Accumulator for Pieces {
    fn update(&mut self, args: &[Datum]) -> SqlResult<()> {
        let mut piece = String::new();
        let value = match args {
            [value] if !self.object => value,
            [Datum::Null, _] if self.object => {
                return Err(SqlError::new(SqlState::InvalidParameterValue, "field name must not be null"));
            }
            [key, value] if self.object => {
                write_key(&self.env, key, &mut piece)?;
                piece.push_str(" : ");
                value
            }
            _ => return Err(mismatch(args)),
        };
        if self.strict && value.is_null() {
            self.push_piece("");
            return Ok(());
        }
        // PostgreSQL puts arrays and rows in json_agg on lines of their own, the first one apart.
        let structured = matches!(value, Datum::Array(_) | Datum::Record(_)) || (self.rows && !value.is_null());
        if structured && !self.object {
            piece.push_str(LINE);
        }
        write_json(&self.env, value, &mut piece);
        self.push_piece(&piece);
        Ok(())
    }

    fn state(&self) -> SqlResult<Vec<Datum>> {
        Ok(vec![self.text.as_ref().map_or(Datum::Null, |text| Datum::text(text.as_str()))])
    }

    fn merge(&mut self, state: &[Datum]) -> SqlResult<()> {
        match state {
            [Datum::Null] => Ok(()),
            [Datum::Text(other)] => {
                self.push_piece(other);
                Ok(())
            }
            _ => Err(mismatch(state)),
        }
    }

    fn finish(&self) -> SqlResult<Datum> {
        let Some(text) = &self.text else { return Ok(Datum::Null) };
        let text = text.strip_prefix(LINE).unwrap_or(text);
        let whole = if self.object { format!("{{ {text} }}") } else { format!("[{text}]") };
        if self.unique {
            check_unique(members(&whole).into_iter().map(|(key, _)| key))?;
        }
        if self.binary {
            return normalize_jsonb(&whole).map(|text| Datum::Jsonb(text.into()));
        }
        Ok(Datum::Json(whole.into()))
    }
}

/// json_agg of rows that the binder has made json objects of: they know their columns' names.
pub const ROWS_JSON_AGG: &str = "rows json_agg";

/// What stands before a row or array in a list.
const LINE: &str = "\n ";

const VALUE: &[Oid] = &[Oid::ANYELEMENT];
const PAIR: &[Oid] = &[Oid::ANY, Oid::ANY];

macro_rules! pieces {
    ($name:expr, $args:expr, $result:ident) => {
        aggregate($name, $args, Oid::$result, &[Oid::TEXT], |_| Pieces::of($name)).lenient()
    };
}

/// Aggregates that make json and jsonb.
pub(crate) static JSON: &[Aggregate] = &[
    pieces!("json_agg", VALUE, JSON),
    pieces!(ROWS_JSON_AGG, &[Oid::JSON], JSON),
    pieces!("jsonb_agg", VALUE, JSONB),
    pieces!("json_object_agg", PAIR, JSON),
    pieces!("jsonb_object_agg", PAIR, JSONB),
];

/// Those of PostgreSQL 16.
pub(crate) static NEWER_JSON: &[Aggregate] = &[
    Aggregate { name: "json_arrayagg", ..pieces!("json_agg_strict", VALUE, JSON) },
    pieces!("json_agg_strict", VALUE, JSON),
    pieces!("jsonb_agg_strict", VALUE, JSONB),
    pieces!("json_object_agg_strict", PAIR, JSON),
    pieces!("json_object_agg_unique", PAIR, JSON),
    pieces!("json_object_agg_unique_strict", PAIR, JSON),
    pieces!("jsonb_object_agg_strict", PAIR, JSONB),
    pieces!("jsonb_object_agg_unique", PAIR, JSONB),
    pieces!("jsonb_object_agg_unique_strict", PAIR, JSONB),
];

/// Whether an aggregate of this name writes its arguments as JSON.
pub fn is_json_aggregate(name: &str) -> bool {
    JSON.iter().chain(NEWER_JSON).any(|aggregate| aggregate.name == name)
}
