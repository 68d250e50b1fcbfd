//! PARTITION BY, PARTITION OF and INHERITS.

use catalog::{
    TableDescriptor,
    partition::{PartitionBound, PartitionStrategy, Partitioning, RangeValue, kept_value},
};
use parser::{Positions, RawBound, RawPartitionBy, RawPartitionKey, RawRangeValue, RawValue, fold};
use plan::{BoundDefinition, PartitionBy, PartitionKeyDefinition};
use resolver::{Resolver, data_types::type_name, names::is_default};
use sql_error::{SqlError, SqlResult, SqlState};
use sqlparser::{ast, tokenizer::Span};
use types::CastContext;

use crate::bind::{
    Binder,
    clause::refuse_subquery,
    scope::{Clause, Scope},
};

fn invalid(message: &str) -> SqlError {
    SqlError::new(SqlState::InvalidTableDefinition, message)
}

impl Binder<'_> {
    /// The bound of a new partition of a table, its values computed.
    pub(super) fn partition_bound(&mut self, raw: &RawBound, parent: &TableDescriptor) -> SqlResult<BoundDefinition> {
        if parent.materialized.is_some() {
            return Err(SqlError::new(SqlState::WrongObjectType, format!("\"{}\" is not a table", parent.name)));
        }
        let Some(partitioning) = &parent.family.partitioning else {
            let message = format!("\"{}\" is not partitioned", parent.name);
            return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
        };
        match (raw, partitioning.strategy) {
            (RawBound::Default(_), PartitionStrategy::Hash) => {
                Err(invalid("a hash-partitioned table may not have a default partition"))
            }
            (RawBound::Default(span), _) => {
                Ok(BoundDefinition { bound: PartitionBound::Default, positions: vec![position(&self.resolver, *span)] })
            }
            (RawBound::With { modulus, remainder, span }, PartitionStrategy::Hash) => {
                let bound = hash_bound(*modulus, *remainder)?;
                Ok(BoundDefinition { bound, positions: vec![position(&self.resolver, *span)] })
            }
            (RawBound::In(values), PartitionStrategy::List) => self.list_bound(values, parent, partitioning),
            (RawBound::Range { from, to }, PartitionStrategy::Range) => {
                self.range_bound((from, to), parent, partitioning)
            }
            (raw, strategy) => {
                let kind = match strategy {
                    PartitionStrategy::List => "list",
                    PartitionStrategy::Range => "range",
                    PartitionStrategy::Hash => "hash",
                };
                let error = invalid(&format!("invalid bound specification for a {kind} partition"));
                Err(self.resolver.at(span_of(raw), error))
            }
        }
    }

    fn list_bound(
        &mut self,
        values: &[RawValue],
        parent: &TableDescriptor,
        partitioning: &Partitioning,
    ) -> SqlResult<BoundDefinition> {
        let mut texts: Vec<Option<String>> = Vec::with_capacity(values.len());
        let mut positions = Vec::with_capacity(values.len());
        for value in values {
            let text = self.bound_value(value, parent, partitioning, 0)?;
            if !texts.contains(&text) {
                texts.push(text);
                positions.push(position(&self.resolver, value.span));
            }
        }
        Ok(BoundDefinition { bound: PartitionBound::List(texts), positions })
    }

    fn range_bound(
        &mut self,
        (from, to): (&[RawRangeValue], &[RawRangeValue]),
        parent: &TableDescriptor,
        partitioning: &Partitioning,
    ) -> SqlResult<BoundDefinition> {
        for (values, name) in [(from, "FROM"), (to, "TO")] {
            if values.len() != partitioning.keys.len() {
                return Err(invalid(&format!("{name} must specify exactly one value per partitioning column")));
            }
        }
        let mut positions = Vec::with_capacity(from.len() + to.len());
        let from = self.range_end(from, parent, partitioning, &mut positions)?;
        let to = self.range_end(to, parent, partitioning, &mut positions)?;
        Ok(BoundDefinition { bound: PartitionBound::Range { from, to }, positions })
    }

    fn range_end(
        &mut self,
        values: &[RawRangeValue],
        parent: &TableDescriptor,
        partitioning: &Partitioning,
        positions: &mut Vec<u32>,
    ) -> SqlResult<Vec<RangeValue>> {
        let mut end: Vec<RangeValue> = Vec::with_capacity(values.len());
        for (at, value) in values.iter().enumerate() {
            let (read, span) = match value {
                RawRangeValue::Min(span) => (RangeValue::Min, *span),
                RawRangeValue::Max(span) => (RangeValue::Max, *span),
                RawRangeValue::Value(value) => match self.bound_value(value, parent, partitioning, at)? {
                    Some(text) => (RangeValue::Value(text), value.span),
                    None => {
                        let error =
                            SqlError::new(SqlState::InvalidObjectDefinition, "cannot specify NULL in range bound");
                        return Err(self.resolver.at(value.span, error));
                    }
                },
            };
            let unlimited = |end: &RangeValue| match end {
                RangeValue::Min => Some("MINVALUE"),
                RangeValue::Max => Some("MAXVALUE"),
                RangeValue::Value(_) => None,
            };
            if let Some(name) = end.last().and_then(unlimited)
                && end.last() != Some(&read)
            {
                let message = format!("every bound following {name} must also be {name}");
                return Err(self.resolver.at(span, SqlError::new(SqlState::DatatypeMismatch, message)));
            }
            end.push(read);
            positions.push(position(&self.resolver, span));
        }
        Ok(end)
    }

    /// A value of a bound in text form; `None` for NULL.
    fn bound_value(
        &mut self,
        value: &RawValue,
        parent: &TableDescriptor,
        partitioning: &Partitioning,
        key: usize,
    ) -> SqlResult<Option<String>> {
        let sql_type = partitioning.keys[key].sql_type;
        refuse_subquery(&value.tree, "partition bound").map_err(|error| self.resolver.at(value.span, error))?;
        let scope = Scope::empty(Clause::PartitionBound);
        let unsupported = |message: &str| SqlError::new(SqlState::FeatureNotSupported, message);
        let expr = match self.expr(&value.tree, &scope) {
            Err(error) if matches!(error.state(), SqlState::UndefinedColumn | SqlState::UndefinedTable) => {
                let error = unsupported("cannot use column reference in partition bound expression");
                return Err(self.resolver.at(value.span, error));
            }
            other => other?,
        };

        let expr = self.coerce(expr, sql_type, CastContext::Assignment).map_err(|error| {
            if error.state() != SqlState::DatatypeMismatch {
                return error;
            }
            let column = partitioning.keys[key].column.and_then(|id| parent.column(id));
            let column = column.map_or_else(|| "partition key expression".to_owned(), |column| column.name.clone());
            let message =
                format!("specified value cannot be cast to type {} for column \"{column}\"", type_name(sql_type));
            self.resolver.at(value.span, SqlError::new(SqlState::DatatypeMismatch, message))
        })?;
        let found = plan::eval(&expr, &[], &[], self.resolver.eval_context())?;
        kept_value(&found, sql_type)
    }
}

/// PARTITION BY.
pub(super) fn partition_by(resolver: &Resolver<'_>, raw: &RawPartitionBy) -> SqlResult<PartitionBy> {
    let strategy = match raw.strategy.as_str() {
        "list" => PartitionStrategy::List,
        "range" => PartitionStrategy::Range,
        "hash" => PartitionStrategy::Hash,
        other => {
            let message = format!("unrecognized partitioning strategy \"{other}\"");
            return Err(SqlError::new(SqlState::InvalidParameterValue, message));
        }
    };
    if strategy == PartitionStrategy::List && raw.keys.len() > 1 {
        let message = "cannot use \"list\" partition strategy with more than one column";
        return Err(SqlError::new(SqlState::InvalidObjectDefinition, message));
    }
    Ok(PartitionBy { strategy, keys: raw.keys.iter().map(|key| partition_key(resolver, key)).collect() })
}

fn partition_key(resolver: &Resolver<'_>, raw: &RawPartitionKey) -> PartitionKeyDefinition {
    let column = match &raw.tree {
        ast::Expr::Identifier(ident) if !is_default(ident) => Some(fold(ident)),
        _ => None,
    };
    let last = |name: &Option<Vec<String>>| name.as_ref().and_then(|parts| parts.last().cloned());
    PartitionKeyDefinition {
        column,
        expression: resolver.stored_text(&raw.tree),
        collation: last(&raw.collation),
        class: last(&raw.class),
        position: position(resolver, raw.span),
    }
}

fn position(resolver: &Resolver<'_>, span: Span) -> u32 {
    Positions::new(resolver.source).of(span.start)
}

fn hash_bound(modulus: i64, remainder: i64) -> SqlResult<PartitionBound> {
    let modulus = u32::try_from(modulus).ok().filter(|modulus| *modulus > 0 && *modulus <= i32::MAX as u32);
    let modulus =
        modulus.ok_or_else(|| invalid("modulus for hash partition must be an integer value greater than zero"))?;
    let remainder = u32::try_from(remainder).ok().filter(|remainder| *remainder < modulus);
    let remainder = remainder.ok_or_else(|| invalid("remainder for hash partition must be less than modulus"))?;
    Ok(PartitionBound::Hash { modulus, remainder })
}

fn span_of(bound: &RawBound) -> Span {
    let edge = |value: &RawRangeValue| match value {
        RawRangeValue::Min(span) | RawRangeValue::Max(span) => *span,
        RawRangeValue::Value(value) => value.span,
    };
    match bound {
        RawBound::Default(span) | RawBound::With { span, .. } => *span,
        RawBound::In(values) => values.first().map_or_else(Span::empty, |value| value.span),
        RawBound::Range { from, .. } => from.first().map_or_else(Span::empty, edge),
    }
}
