//! SELECT and its clauses up to WINDOW.

use sql_error::SqlResult;
use sqlparser::{
    ast::{
        Distinct, Expr, GroupByExpr, Select, SelectFlavor, SelectInto, SelectItem, SelectItemQualifiedWildcardKind,
        TableFactor, TableWithJoins, WildcardAdditionalOptions, helpers::attached_token::AttachedToken,
    },
    tokenizer::Token,
};

use super::{name::Place, notes::distinct_grouping};
use crate::cursor::Cursor;

fn star(wildcard_token: AttachedToken) -> WildcardAdditionalOptions {
    WildcardAdditionalOptions { wildcard_token, ..WildcardAdditionalOptions::default() }
}

/// A SELECT of nothing.
fn empty(select_token: AttachedToken) -> Select {
    Select {
        select_token,
        optimizer_hints: Vec::new(),
        distinct: None,
        select_modifiers: None,
        top: None,
        top_before_distinct: false,
        projection: Vec::new(),
        exclude: None,
        into: None,
        from: Vec::new(),
        lateral_views: Vec::new(),
        prewhere: None,
        selection: None,
        connect_by: Vec::new(),
        group_by: GroupByExpr::Expressions(Vec::new(), Vec::new()),
        cluster_by: Vec::new(),
        distribute_by: Vec::new(),
        sort_by: Vec::new(),
        having: None,
        named_window: Vec::new(),
        qualify: None,
        window_before_qualify: false,
        value_table_mode: None,
        flavor: SelectFlavor::Standard,
    }
}

impl Cursor<'_> {
    pub(super) fn select(&mut self) -> SqlResult<Select> {
        let mut select = empty(self.token());
        self.next();
        select.distinct = self.distinct()?;
        let must_have_items = matches!(select.distinct, Some(Distinct::Distinct | Distinct::On(_)));
        if must_have_items || !self.ends_select_list() {
            select.projection = self.select_items()?;
        }
        if self.take("into") {
            select.into = Some(self.table_to_make()?);
        }
        if self.take("from") {
            select.from = self.list(Self::table_with_joins)?;
        }
        if self.take("where") {
            select.selection = Some(self.expr()?);
        }
        if self.take("group") {
            self.expect("by")?;
            select.group_by = self.group_by()?;
        }
        if self.take("having") {
            select.having = Some(self.expr()?);
        }
        if self.take("window") {
            select.named_window = self.named_windows()?;
        }
        Ok(select)
    }

    /// `TABLE t`, which is `SELECT * FROM t`.
    pub(super) fn table(&mut self) -> SqlResult<Select> {
        let token = self.token();
        self.next();
        let relation = self.relation()?;
        let mut select = empty(token.clone());
        select.projection = vec![SelectItem::Wildcard(star(token))];
        select.from = vec![TableWithJoins { relation, joins: Vec::new() }];
        Ok(select)
    }

    /// Whether a select list without any item ends here.
    fn ends_select_list(&self) -> bool {
        const ENDS: [&str; 14] = [
            "from",
            "into",
            "where",
            "group",
            "having",
            "window",
            "union",
            "intersect",
            "except",
            "order",
            "limit",
            "offset",
            "fetch",
            "for",
        ];
        match self.peek() {
            None | Some(Token::RParen) => true,
            Some(Token::Word(_)) => ENDS.iter().any(|word| self.looking_at(&[word])),
            _ => false,
        }
    }

    fn distinct(&mut self) -> SqlResult<Option<Distinct>> {
        if self.take("all") {
            return Ok(Some(Distinct::All));
        }
        if !self.take("distinct") {
            return Ok(None);
        }
        if !self.take("on") {
            return Ok(Some(Distinct::Distinct));
        }
        self.expect_token(&Token::LParen)?;
        let exprs = self.exprs()?;
        self.expect_token(&Token::RParen)?;
        Ok(Some(Distinct::On(exprs)))
    }

    /// The items of a select list; also of RETURNING.
    pub(super) fn select_items(&mut self) -> SqlResult<Vec<SelectItem>> {
        self.list(|cursor| {
            let token = cursor.token();
            if cursor.take_token(&Token::Mul) {
                return Ok(SelectItem::Wildcard(star(token)));
            }
            let expr = cursor.expr()?;
            let alias = match cursor.take("as") {
                true => Some(cursor.ident(Place::Label)?),
                false => cursor.take_ident(Place::BareLabel)?,
            };
            Ok(match (expr, alias) {
                // A star has no name of its own, whatever it is given.
                (Expr::QualifiedWildcard(name, token), _) => {
                    SelectItem::QualifiedWildcard(SelectItemQualifiedWildcardKind::ObjectName(name), star(token))
                }
                (expr, Some(alias)) => SelectItem::ExprWithAlias { expr, alias },
                (expr, None) => SelectItem::UnnamedExpr(expr),
            })
        })
    }

    /// The table that SELECT INTO makes.
    fn table_to_make(&mut self) -> SqlResult<SelectInto> {
        let scope = self.take_any(&["global", "local"]);
        let temporary = self.take_any(&["temporary", "temp"]);
        if scope && !temporary {
            return self.error();
        }
        let unlogged = !temporary && self.take("unlogged");
        let table = self.take("table");
        let name = self.object_name()?.0.iter().filter_map(|part| part.as_ident().cloned()).collect();
        Ok(SelectInto { temporary, unlogged, table, targets: vec![Expr::CompoundIdentifier(name)] })
    }

    fn group_by(&mut self) -> SqlResult<GroupByExpr> {
        let distinct = self.take("distinct");
        if !distinct {
            self.take("all");
        }
        let items = self.list(Self::grouping_item)?;
        Ok(GroupByExpr::Expressions(items, if distinct { distinct_grouping() } else { Vec::new() }))
    }

    /// An expression, `()`, ROLLUP, CUBE or GROUPING SETS.
    fn grouping_item(&mut self) -> SqlResult<Expr> {
        if self.peek() == Some(&Token::LParen) && self.peek_at(1) == Some(&Token::RParen) {
            self.next();
            self.next();
            return Ok(Expr::Tuple(Vec::new()));
        }
        if self.take_all(&["grouping", "sets"]) {
            self.expect_token(&Token::LParen)?;
            let sets = self.list(|cursor| cursor.nested(Self::grouping_item))?;
            self.expect_token(&Token::RParen)?;
            return Ok(Expr::GroupingSets(sets.into_iter().map(members).collect()));
        }
        let called = self.peek_at(1) == Some(&Token::LParen);
        for (word, make) in [("rollup", Expr::Rollup as fn(Vec<Vec<Expr>>) -> Expr), ("cube", Expr::Cube)] {
            if called && self.take(word) {
                self.next();
                let parts = self.exprs()?;
                self.expect_token(&Token::RParen)?;
                return Ok(make(parts.into_iter().map(members).collect()));
            }
        }
        self.expr()
    }

    /// FROM of UPDATE, USING of DELETE: tables behind the word.
    pub(super) fn tables_with_joins(&mut self) -> SqlResult<Vec<TableWithJoins>> {
        self.list(Self::table_with_joins)
    }

    /// A table by name, for a statement that changes it.
    pub(super) fn target_table(&mut self, place: Place) -> SqlResult<TableFactor> {
        let mut relation = self.relation()?;
        let explicit = self.take("as");
        let name = match explicit {
            true => Some(self.ident(place)?),
            false if self.looking_at(&["set"]) => None,
            false => self.take_ident(place)?,
        };
        if let (TableFactor::Table { alias, .. }, Some(name)) = (&mut relation, name) {
            *alias = Some(sqlparser::ast::TableAlias { explicit, name, columns: Vec::new(), at: None });
        }
        Ok(relation)
    }
}

/// The expressions that an item of ROLLUP, CUBE or GROUPING SETS groups by together.
fn members(item: Expr) -> Vec<Expr> {
    match item {
        Expr::Tuple(members) => members,
        Expr::Nested(member) => vec![*member],
        member => vec![member],
    }
}
