//! INSERT, UPDATE and DELETE.

use sql_error::SqlResult;
use sqlparser::{
    ast::{
        Assignment, AssignmentTarget, Delete, Expr, FromTable, Insert, InsertOverriding, ObjectName, ObjectNamePart,
        Query, SelectItem, Statement, TableAliasWithoutColumns, TableFactor, TableObject, TableWithJoins, Update,
        UpdateTableFromKind,
    },
    tokenizer::Token,
};

use super::{
    name::Place,
    notes::{note_current_of, note_subscript},
};
use crate::cursor::Cursor;

struct InsertRows {
    columns: Vec<ObjectName>,
    overriding: Option<InsertOverriding>,
    /// `None` for DEFAULT VALUES.
    source: Option<Box<Query>>,
}

impl Cursor<'_> {
    pub(super) fn insert(&mut self) -> SqlResult<Statement> {
        let insert_token = self.token();
        self.next();
        self.expect("into")?;
        let table = self.object_name()?;
        let table_alias = match self.take("as") {
            true => Some(TableAliasWithoutColumns { explicit: true, alias: self.ident(Place::Column)? }),
            false => None,
        };
        let mut notes = Vec::new();
        let InsertRows { columns, overriding, source } = self.insert_rows()?;
        let on = self.on_conflict(&mut notes)?;
        let returning = self.returning()?;
        Ok(Statement::Insert(Insert {
            insert_token,
            optimizer_hints: Vec::new(),
            or: None,
            ignore: false,
            into: true,
            table: TableObject::TableName(table),
            table_alias,
            columns,
            by_name: false,
            overriding,
            overwrite: false,
            source,
            assignments: Vec::new(),
            partitioned: None,
            after_columns: Vec::new(),
            has_table_keyword: false,
            on,
            returning,
            output: None,
            replace_into: false,
            priority: None,
            insert_alias: None,
            settings: (!notes.is_empty()).then_some(notes),
            format_clause: None,
            multi_table_insert_type: None,
            multi_table_into_clauses: Vec::new(),
            multi_table_when_clauses: Vec::new(),
            multi_table_else_clause: None,
        }))
    }

    fn insert_rows(&mut self) -> SqlResult<InsertRows> {
        if self.take_all(&["default", "values"]) {
            return Ok(InsertRows { columns: Vec::new(), overriding: None, source: None });
        }
        let mut columns = Vec::new();
        if self.peek() == Some(&Token::LParen) && !self.query_behind_brackets() {
            self.next();
            columns = self.list(Self::target_column)?;
            self.expect_token(&Token::RParen)?;
        }
        let overriding =
            self.overriding()?.map(|system| if system { InsertOverriding::System } else { InsertOverriding::User });
        let source = self.query()?;
        Ok(InsertRows { columns, overriding, source: Some(Box::new(source)) })
    }

    /// Whether the brackets that are next hold a query and not names.
    fn query_behind_brackets(&self) -> bool {
        let brackets = (0..).take_while(|ahead| self.peek_at(*ahead) == Some(&Token::LParen)).count();
        ["select", "values", "table", "with"].iter().any(|word| self.is_word(brackets, word))
    }

    /// `OVERRIDING SYSTEM VALUE` (true) or `OVERRIDING USER VALUE`, if it is next.
    pub(super) fn overriding(&mut self) -> SqlResult<Option<bool>> {
        if !self.take("overriding") {
            return Ok(None);
        }
        let system = self.take("system");
        if !system {
            self.expect("user")?;
        }
        self.expect("value")?;
        Ok(Some(system))
    }

    /// A column that is assigned to, with fields and subscripts.
    pub(super) fn target_column(&mut self) -> SqlResult<ObjectName> {
        let mut parts = vec![ObjectNamePart::Identifier(self.ident(Place::Column)?)];
        loop {
            if self.take_token(&Token::Period) {
                parts.push(ObjectNamePart::Identifier(self.ident(Place::Label)?));
            } else if self.take_token(&Token::LBracket) {
                parts.push(note_subscript(self.subscript()?));
            } else {
                return Ok(ObjectName(parts));
            }
        }
    }

    pub(super) fn returning(&mut self) -> SqlResult<Option<Vec<SelectItem>>> {
        if !self.take("returning") {
            return Ok(None);
        }
        let mut items = Vec::new();
        if self.take("with") {
            self.expect_token(&Token::LParen)?;
            let mut open = vec![("old", crate::VERSION_ALIASES[0]), ("new", crate::VERSION_ALIASES[1])];
            items = self.list(|cursor| {
                let Some(at) = open.iter().position(|(word, _)| cursor.take_all(&[word, "as"])) else {
                    return cursor.error();
                };
                let expr = Expr::Identifier(sqlparser::ast::Ident::with_quote('"', open.remove(at).1));
                Ok(SelectItem::ExprWithAlias { expr, alias: cursor.ident(Place::Column)? })
            })?;
            self.expect_token(&Token::RParen)?;
        }
        items.extend(self.select_items()?);
        Ok(Some(items))
    }

    pub(super) fn update(&mut self) -> SqlResult<Statement> {
        let update_token = self.token();
        self.next();
        let relation = self.target_table(Place::Column)?;
        self.expect("set")?;
        let assignments = self.assignments()?;
        let from = match self.take("from") {
            true => Some(UpdateTableFromKind::AfterSet(self.tables_with_joins()?)),
            false => None,
        };
        let selection = self.which_rows()?;
        let returning = self.returning()?;
        Ok(Statement::Update(Update {
            update_token,
            on_cluster: None,
            settings: None,
            optimizer_hints: Vec::new(),
            table: alone(relation),
            assignments,
            from,
            selection,
            returning,
            output: None,
            or: None,
            order_by: Vec::new(),
            limit: None,
        }))
    }

    /// `a = 1, (b, c) = (2, 3)`
    pub(super) fn assignments(&mut self) -> SqlResult<Vec<Assignment>> {
        self.list(|cursor| {
            let target = if cursor.take_token(&Token::LParen) {
                let columns = cursor.list(Self::target_column)?;
                cursor.expect_token(&Token::RParen)?;
                AssignmentTarget::Tuple(columns)
            } else {
                AssignmentTarget::ColumnName(cursor.target_column()?)
            };
            cursor.expect_token(&Token::Eq)?;
            Ok(Assignment { target, value: cursor.expr()? })
        })
    }

    /// WHERE, which may name a cursor's row.
    fn which_rows(&mut self) -> SqlResult<Option<Expr>> {
        if !self.take("where") {
            return Ok(None);
        }
        if self.take_all(&["current", "of"]) {
            return self.ident(Place::Column).map(|cursor| Some(note_current_of(cursor)));
        }
        self.expr().map(Some)
    }

    pub(super) fn delete(&mut self) -> SqlResult<Statement> {
        let delete_token = self.token();
        self.next();
        self.expect("from")?;
        let relation = self.target_table(Place::Column)?;
        let using = if self.take("using") { Some(self.tables_with_joins()?) } else { None };
        let selection = self.which_rows()?;
        let returning = self.returning()?;
        Ok(Statement::Delete(Delete {
            delete_token,
            on_cluster: None,
            settings: None,
            optimizer_hints: Vec::new(),
            tables: Vec::new(),
            from: FromTable::WithFromKeyword(vec![alone(relation)]),
            using,
            selection,
            returning,
            output: None,
            order_by: Vec::new(),
            limit: None,
        }))
    }
}

fn alone(relation: TableFactor) -> TableWithJoins {
    TableWithJoins { relation, joins: Vec::new() }
}
