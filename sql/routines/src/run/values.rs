//! Expressions and assignments.

use std::sync::Arc;

use access::eval::Over;
use functions::{hstore_assign, json_assign};
use plpgsql::tree::{Sql, Step, Target};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, SqlType};

use crate::{
    Host,
    arrays::set_element,
    assign::{Typed, converted, empty_row, numbered, reshaped},
    frame::{Columns, Kind},
    run::Run,
};

impl Run {
    /// An expression's value, converted to a type if one is given.
    pub(super) async fn typed(
        &mut self,
        session: &mut dyn Host,
        sql: &Sql,
        target: Option<SqlType>,
    ) -> SqlResult<Typed> {
        let (planned, inner) = session.value_of(&self.program, sql, target, &self.frame).await?;
        let value = match &planned.plain {
            Some(expr) if planned.is_simple => plan::eval(expr, &[], &self.frame.values, &inner.eval)?,
            Some(expr) => {
                let over = Over { row: &[], params: &self.frame.values, eval: &inner.eval };
                session.value(expr, over).await?
            }
            None => session.single_value(&planned.query, &self.frame.values).await?,
        };
        Ok(Typed { value, sql_type: planned.sql_type, columns: planned.columns.clone() })
    }

    pub(super) async fn value(&mut self, session: &mut dyn Host, sql: &Sql, target: SqlType) -> SqlResult<Datum> {
        self.typed(session, sql, Some(target)).await.map(|typed| typed.value)
    }

    /// A condition; NULL is false.
    pub(super) async fn condition(&mut self, session: &mut dyn Host, sql: &Sql) -> SqlResult<bool> {
        Ok(matches!(self.value(session, sql, SqlType::new(Oid::BOOL)).await?, Datum::Bool(true)))
    }

    /// A value as text; `None` for NULL.
    pub(super) async fn text(&mut self, session: &mut dyn Host, sql: &Sql) -> SqlResult<Option<Arc<str>>> {
        Ok(match self.value(session, sql, SqlType::new(Oid::TEXT)).await? {
            Datum::Text(text) => Some(text),
            _ => None,
        })
    }

    pub(super) async fn assignment(&mut self, session: &mut dyn Host, target: &Target, value: &Sql) -> SqlResult<()> {
        let (slot, parts) = self.frame.variable(&target.name)?;
        let fields = &target.name[parts..];
        if fields.is_empty() && target.steps.is_empty() {
            let wanted = match &self.frame.slot(slot).kind {
                Kind::Value(sql_type) => Some(*sql_type),
                Kind::Row(..) | Kind::Record(_) => None,
            };
            let (planned, inner) = session.value_of(&self.program, value, wanted, &self.frame).await?;
            if let Some(append) = &planned.append
                && append.extends(&self.frame, slot)
            {
                let over = Over { row: &[], params: &self.frame.values, eval: &inner.eval };
                let tail = session.value(&append.tail, over).await?;
                return append.apply(&mut self.frame.values[slot], &tail, &inner.eval);
            }
            let typed = self.typed(session, value, wanted).await?;
            let inner = session.inner().await?;
            return self.frame.assign(slot, typed, &inner.eval);
        }
        let element = self.element_type(slot, target, fields)?;
        let value = self.value(session, value, element).await?;
        self.assign_part(session, slot, target, fields, value).await
    }

    /// The type of a variable or of a field of it.
    fn type_of(&self, slot: usize, fields: &[String]) -> SqlResult<SqlType> {
        match fields {
            [] => Ok(self.frame.slot(slot).kind.sql_type()),
            [field] => Ok(self.frame.field(slot, field)?.1),
            _ => Err(SqlError::unsupported("assignment to a field of a field")),
        }
    }

    /// The type of the part of a variable that is assigned to.
    fn element_type(&self, slot: usize, target: &Target, fields: &[String]) -> SqlResult<SqlType> {
        let whole = self.type_of(slot, fields)?;
        let is_slice = |step: &Step| matches!(step, Step::Index { upper: Some(_), .. });
        if target.steps.is_empty() {
            return Ok(whole);
        }
        if target.steps.iter().any(|step| is_slice(step) || matches!(step, Step::Field(_))) {
            return Err(SqlError::unsupported("assignment to a slice of an array or a field of an element"));
        }
        match whole.oid {
            Oid::HSTORE => return Ok(SqlType::new(Oid::TEXT)),
            Oid::JSONB => return Ok(SqlType::new(Oid::JSONB)),
            _ => {}
        }
        whole.oid.element_type().map(|oid| SqlType::with_modifier(oid, whole.modifier)).ok_or_else(|| {
            let message = "cannot subscript type because it does not support subscripting";
            SqlError::new(SqlState::DatatypeMismatch, message)
        })
    }

    async fn assign_part(
        &mut self,
        session: &mut dyn Host,
        slot: usize,
        target: &Target,
        fields: &[String],
        value: Datum,
    ) -> SqlResult<()> {
        let place = match fields {
            [field] => Some(self.frame.field(slot, field)?.0),
            _ => None,
        };
        let whole = self.type_of(slot, fields)?;
        let value = match whole.oid {
            _ if target.steps.is_empty() => value,
            Oid::HSTORE | Oid::JSONB => {
                let before = self.present_value(slot, place);
                self.with_member(session, (whole, before), target, value).await?
            }
            _ => {
                let indexes = self.indexes(session, target).await?;
                let element = self.element_type(slot, target, fields)?.oid;
                // A domain may refuse the new value, so the old one has to last until then.
                if place.is_none() && whole.domain == Oid::INVALID {
                    return set_element(&mut self.frame.values[slot], element, &indexes, value);
                }
                let mut array = self.present_value(slot, place);
                set_element(&mut array, element, &indexes, value)?;
                array
            }
        };
        let inner = session.inner().await?;
        // What a domain demands of a value as a whole.
        let value = converted(value, whole.base(), whole, &inner.eval)?;
        match place {
            Some(place) => self.frame.assign_field(slot, place, value, &inner.eval)?,
            None => self.frame.values[slot] = value,
        }
        Ok(())
    }

    /// The value of a variable, or of its field at a place.
    fn present_value(&self, slot: usize, place: Option<usize>) -> Datum {
        match (place, &self.frame.values[slot]) {
            (Some(place), Datum::Record(row)) => row.get(place).map_or(Datum::Null, |(_, value)| value.clone()),
            (Some(_), _) => Datum::Null,
            (None, value) => value.clone(),
        }
    }

    /// The subscripts of an array's element.
    async fn indexes(&mut self, session: &mut dyn Host, target: &Target) -> SqlResult<Vec<i32>> {
        let mut indexes = Vec::with_capacity(target.steps.len());
        for step in &target.steps {
            let Step::Index { lower: Some(index), .. } = step else { continue };
            match self.value(session, index, SqlType::new(Oid::INT4)).await? {
                Datum::Int4(index) => indexes.push(index),
                _ => {
                    let message = "array subscript in assignment must not be null";
                    return Err(SqlError::new(SqlState::NullValueNotAllowed, message));
                }
            }
        }
        Ok(indexes)
    }

    /// An hstore or jsonb value with another value under the target's subscripts, as UPDATE makes it.
    #[boxed::future]
    async fn with_member(
        &mut self,
        session: &mut dyn Host,
        (sql_type, before): (SqlType, Datum),
        target: &Target,
        value: Datum,
    ) -> SqlResult<Datum> {
        let inner = session.inner().await?;
        let (mut keys, mut is_array) = (Vec::with_capacity(target.steps.len()), None);
        for step in &target.steps {
            let Step::Index { lower: Some(key), .. } = step else { continue };
            let key = self.typed(session, key, None).await?;
            is_array.get_or_insert(matches!(key.sql_type.oid, Oid::INT2 | Oid::INT4));
            keys.push(converted(key.value, key.sql_type, SqlType::new(Oid::TEXT), &inner.eval)?);
        }
        let (function, first) = match sql_type.oid {
            Oid::JSONB => (json_assign(), vec![before, value, Datum::Bool(is_array == Some(true))]),
            _ if keys.len() == 1 => (hstore_assign(), vec![before, value]),
            _ => return Err(SqlError::new(SqlState::FeatureNotSupported, "hstore allows only one subscript")),
        };
        function.call(&inner.eval, &[first, keys].concat())
    }

    /// FOREACH gives the fields of an element to a row variable or a list of variables, and all of it to any other.
    pub(super) async fn assign_element(
        &mut self,
        session: &mut dyn Host,
        targets: &[Target],
        element: Typed,
    ) -> SqlResult<()> {
        let inner = session.inner().await?;
        let Typed { value, sql_type, columns } = element;
        if let [target] = targets {
            let (slot, parts) = self.frame.variable(&target.name)?;
            if parts == target.name.len() && target.steps.is_empty() {
                return self.frame.assign(slot, Typed { value, sql_type, columns }, &inner.eval);
            }
            return self.assign_row(session, targets, &[(String::new(), sql_type)].into(), Some(vec![value])).await;
        }
        let fields = match &value {
            Datum::Record(fields) => Some(fields.iter().map(|(_, field)| field.clone()).collect()),
            Datum::Null => None,
            _ => {
                let message = "cannot assign non-composite value to a row variable";
                return Err(SqlError::new(SqlState::DatatypeMismatch, message));
            }
        };
        let columns = columns.or_else(|| numbered(&value)).unwrap_or_else(|| [].into());
        self.assign_row(session, targets, &columns, fields).await
    }

    /// Gives a row to variables: to one record as a whole, to others column by column. Without a row they become NULL.
    pub(super) async fn assign_row(
        &mut self,
        session: &mut dyn Host,
        targets: &[Target],
        columns: &Columns,
        row: Option<Vec<Datum>>,
    ) -> SqlResult<()> {
        let inner = session.inner().await?;
        if let [Target { name, steps }] = targets
            && steps.is_empty()
        {
            let (slot, parts) = self.frame.variable(name)?;
            let whole = parts == name.len();
            match (&self.frame.slot(slot).kind, whole) {
                (Kind::Record(_), true) => {
                    self.frame.set_columns(slot, Arc::clone(columns));
                    self.frame.values[slot] = record(row, columns).unwrap_or_else(|| empty_row(columns));
                    return Ok(());
                }
                (Kind::Row(_, wanted), true) => {
                    let wanted = Arc::clone(wanted);
                    let row = match record(row, columns) {
                        Some(row) => reshaped(&row, Some(columns), &wanted, &inner.eval)?,
                        None => empty_row(&wanted),
                    };
                    return self.frame.set_row(slot, row, &inner.eval);
                }
                _ => {}
            }
        }
        let mut values = row.into_iter().flatten().zip(columns.iter());
        for target in targets {
            let (slot, parts) = self.frame.variable(&target.name)?;
            let fields = &target.name[parts..];
            let (value, from) = match values.next() {
                Some((value, (_, sql_type))) => (value, *sql_type),
                None => (Datum::Null, SqlType::new(Oid::UNKNOWN)),
            };
            if fields.is_empty() && target.steps.is_empty() {
                self.frame.assign(slot, Typed { value, sql_type: from, columns: None }, &inner.eval)?;
                continue;
            }
            let element = self.element_type(slot, target, fields)?;
            let value = converted(value, from, element, &inner.eval)?;
            self.assign_part(session, slot, target, fields, value).await?;
        }
        Ok(())
    }

    pub(super) fn set_found(&mut self, found: bool) {
        self.frame.values[self.found] = Datum::Bool(found);
    }
}

/// A row as one value.
fn record(row: Option<Vec<Datum>>, columns: &Columns) -> Option<Datum> {
    let fields = row?.into_iter().zip(columns.iter()).map(|(value, (_, sql_type))| (sql_type.oid, value));
    Some(Datum::Record(fields.collect()))
}
