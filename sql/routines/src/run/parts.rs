//! Assignments to a part of a variable: fields, elements, slices and keys, nested to any depth.

use functions::{EvalContext, array_assign, hstore_assign, json_assign, record_assign};
use plpgsql::tree::{Sql, Step, Target};
use resolver::data_types::type_name;
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, SqlType};

use crate::{
    Host,
    arrays::{element, set_element},
    assign::converted,
    frame::Frame,
    run::Run,
};

/// A target whose subscripts have been computed.
pub(super) struct Path {
    slot: usize,
    /// The field of a row variable that the parts are within.
    field: Option<usize>,
    /// Each with the type of the value that it is a part of.
    parts: Vec<(SqlType, Part)>,
    /// Of what is assigned.
    pub(super) sql_type: SqlType,
}

enum Part {
    Field(usize),
    Element(Vec<i32>),
    /// The bounds as [`array_assign`] takes them.
    Slice(Vec<Datum>),
    /// Of hstore or jsonb, as texts. The first was a number.
    Keys(Vec<Datum>, bool),
}

impl Run {
    pub(super) async fn path(&mut self, session: &mut dyn Host, target: &Target) -> SqlResult<Path> {
        let (slot, named) = self.frame.variable(&target.name)?;
        let mut fields = target.name[named..].iter();
        let field = fields.next().map(|name| self.frame.field(slot, name)).transpose()?;
        let sql_type = field.map_or_else(|| self.frame.slot(slot).kind.sql_type(), |(_, sql_type)| sql_type);
        let mut path = Path { slot, field: field.map(|(place, _)| place), parts: Vec::new(), sql_type };
        let inner = session.inner().await?;
        fields.try_for_each(|name| path.enter_field(name, &inner.snapshot.catalog))?;
        let is_subscript = |step: &Step| matches!(step, Step::Index { .. });
        for steps in target.steps.chunk_by(|step, next| is_subscript(step) && is_subscript(next)) {
            match steps {
                [Step::Field(name)] => path.enter_field(name, &inner.snapshot.catalog)?,
                _ => {
                    let (part, sql_type) = self.subscripted(session, path.sql_type, steps).await?;
                    path.parts.push((std::mem::replace(&mut path.sql_type, sql_type), part));
                }
            }
        }
        Ok(path)
    }

    /// What some subscripts select of a value, and its type.
    async fn subscripted(
        &mut self,
        session: &mut dyn Host,
        whole: SqlType,
        steps: &[Step],
    ) -> SqlResult<(Part, SqlType)> {
        let bounds = steps.iter().filter_map(|step| match step {
            Step::Index { lower, upper } => Some((lower.as_ref(), upper.as_ref().map(Option::as_ref))),
            Step::Field(_) => None,
        });
        let is_slice = bounds.clone().any(|(_, upper)| upper.is_some());
        let indexes = Vec::from_iter(bounds.clone().filter_map(|(lower, _)| lower));
        let unfit = |what: &str| {
            SqlError::new(SqlState::DatatypeMismatch, format!("type {} does not support {what}", type_name(whole)))
        };
        if matches!(whole.oid, Oid::HSTORE | Oid::JSONB) {
            let member = SqlType::new(if whole.oid == Oid::JSONB { Oid::JSONB } else { Oid::TEXT });
            return if is_slice { Err(unfit("slices")) } else { Ok((self.keys(session, &indexes).await?, member)) };
        }
        let element = whole.element().ok_or_else(|| unfit("subscripting"))?;
        if !is_slice {
            let mut numbers = Vec::with_capacity(indexes.len());
            for index in indexes {
                numbers.push(self.index(session, index).await?);
            }
            return Ok((Part::Element(numbers), element));
        }
        let mut all = Vec::new();
        for (lower, upper) in Vec::from_iter(bounds) {
            // Beside a slice, `[n]` means `[1:n]`.
            if upper.is_none() {
                all.extend([Datum::Bool(true), Datum::Int4(1)]);
            }
            for bound in [Some(lower), upper].into_iter().flatten() {
                all.push(Datum::Bool(bound.is_some()));
                all.push(match bound {
                    Some(bound) => Datum::Int4(self.index(session, bound).await?),
                    None => Datum::Null,
                });
            }
        }
        Ok((Part::Slice(all), whole.base()))
    }

    async fn index(&mut self, session: &mut dyn Host, index: &Sql) -> SqlResult<i32> {
        match self.value(session, index, SqlType::new(Oid::INT4)).await? {
            Datum::Int4(index) => Ok(index),
            _ => Err(SqlError::new(SqlState::NullValueNotAllowed, "array subscript in assignment must not be null")),
        }
    }

    #[boxed::future]
    async fn keys(&mut self, session: &mut dyn Host, keys: &[&Sql]) -> SqlResult<Part> {
        let (inner, mut texts, mut is_number) = (session.inner().await?, Vec::with_capacity(keys.len()), None);
        for key in keys {
            let key = self.typed(session, key, None).await?;
            is_number.get_or_insert(matches!(key.sql_type.oid, Oid::INT2 | Oid::INT4));
            texts.push(converted(key.value, key.sql_type, SqlType::new(Oid::TEXT), &inner.eval)?);
        }
        Ok(Part::Keys(texts, is_number == Some(true)))
    }
}

impl Path {
    fn enter_field(&mut self, name: &str, catalog: &catalog::Catalog) -> SqlResult<()> {
        let refused = |state, why: &str| {
            SqlError::new(
                state,
                format!("cannot assign to field \"{name}\" because type {} {why}", type_name(self.sql_type)),
            )
        };
        let fields = catalog.row_fields(self.sql_type.oid);
        let fields = fields.ok_or_else(|| refused(SqlState::DatatypeMismatch, "is not a composite type"))?;
        let place = fields.iter().position(|(known, _)| known == name);
        let place = place.ok_or_else(|| refused(SqlState::UndefinedColumn, "has no such column"))?;
        self.parts.push((std::mem::replace(&mut self.sql_type, fields[place].1), Part::Field(place)));
        Ok(())
    }

    /// Assigns a value of the path's type. After an error the variable is as before.
    pub(super) fn assign(&self, frame: &mut Frame, value: Datum, eval: &EvalContext) -> SqlResult<()> {
        // In place, unless a domain may yet refuse the new array.
        if let (None, [(whole, Part::Element(indexes))]) = (self.field, &self.parts[..])
            && whole.domain == Oid::INVALID
        {
            return set_element(&mut frame.values[self.slot], self.sql_type.oid, indexes, value);
        }
        let variable = &frame.values[self.slot];
        let before = self.field.map_or_else(|| variable.clone(), |place| field_of(variable, place));
        let value = replaced(before, &self.parts, value, eval)?;
        match self.field {
            Some(place) => frame.assign_field(self.slot, place, value, eval)?,
            None => frame.values[self.slot] = value,
        }
        Ok(())
    }
}

fn field_of(row: &Datum, place: usize) -> Datum {
    match row {
        Datum::Record(row) => row.get(place).map_or(Datum::Null, |(_, value)| value.clone()),
        _ => Datum::Null,
    }
}

/// A value with another one in the place of a part. Each value on the way to it is checked against its domain.
fn replaced(mut before: Datum, parts: &[(SqlType, Part)], value: Datum, eval: &EvalContext) -> SqlResult<Datum> {
    let Some(((whole, part), rest)) = parts.split_first() else { return Ok(value) };
    let element_type = whole.oid.element_type().unwrap_or_default();
    let after = match part {
        Part::Field(place) => {
            let field = replaced(field_of(&before, *place), rest, value, eval)?;
            record_assign().call(eval, &[before, Datum::Int4(*place as i32), field, Datum::Oid(whole.oid.0)])?
        }
        Part::Element(indexes) => {
            let value = replaced(element(&before, indexes), rest, value, eval)?;
            set_element(&mut before, element_type, indexes, value)?;
            before
        }
        // What these select has no fields, and further subscripts belong to the same part.
        Part::Slice(bounds) => {
            let first = [before, value, Datum::Oid(element_type.0), Datum::Bool(true)];
            array_assign().call(eval, &[&first[..], bounds].concat())?
        }
        Part::Keys(keys, is_number) if whole.oid == Oid::JSONB => {
            json_assign().call(eval, &[&[before, value, Datum::Bool(*is_number)][..], keys].concat())?
        }
        Part::Keys(keys, _) if let [key] = &keys[..] => hstore_assign().call(eval, &[before, value, key.clone()])?,
        Part::Keys(..) => return Err(SqlError::new(SqlState::FeatureNotSupported, "hstore allows only one subscript")),
    };
    converted(after, whole.base(), *whole, eval)
}
