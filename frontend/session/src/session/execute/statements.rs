//! Settings, prepared statements, and statements about the session itself.

use std::sync::Arc;

use catalog::{Catalog, rights::Rights};
use executable::Plan;
use functions::EvalContext;
use plan::{CreateAsExecute, Ddl, Statement};
use proto::meta::Setting;
use resolver::BindContext;
use results::{CommandTag, RowStream};
use settings::{check_value, cluster_value, invalid_value, normalize, parameter, parameters, show_value};
use sql_error::{SqlError, SqlResult, SqlState};
use types::{Datum, Oid, SqlType};

use crate::session::{Block, Outcome, Session, SessionState, execute::audit::AuditedStatement};

impl Session {
    /// SET, SHOW, RESET, DISCARD, DEALLOCATE and CLOSE; `None` for any other statement.
    pub(crate) async fn run_setting(&mut self, statement: &Statement) -> SqlResult<Option<Outcome>> {
        let tag = match statement {
            Statement::Set { name, value, local } => Box::pin(self.set(name, value.as_deref(), *local)).await?,
            Statement::Show(name) => {
                let of_cluster = self.state.settings_to_show(name).await?;
                let catalog = self.state.take_snapshot().await?;
                let rights = Rights::of(&catalog, &self.state.host.current_user(&catalog));
                return self.state.show(name, &of_cluster, &rights).map(Some);
            }
            Statement::AlterSystem(change) => self.state.alter_system(change, &mut self.notices).await?,
            Statement::Operation(operation) => return self.run_operation(operation).await.map(Some),
            Statement::SetSnapshot(name) => self.state.import_snapshot(name).await?,
            Statement::Reset(None) => {
                self.state.host.settings.lock().reset_all();
                self.state.settings_changed();
                "RESET"
            }
            Statement::Reset(Some(name)) => {
                self.state.take_snapshot().await?;
                self.state.host.set_parameter(name, None, false)?;
                self.state.settings_changed();
                "RESET"
            }
            Statement::Deallocate(None) => {
                self.drop_statements();
                "DEALLOCATE ALL"
            }
            Statement::Deallocate(Some(name)) => {
                self.statement(name)?;
                self.drop_statement(name);
                "DEALLOCATE"
            }
            Statement::Discard(what) => Box::pin(self.discard(what)).await?,
            Statement::CloseCursor(name) => {
                return self.close_cursor(name.as_deref()).map(|tag| Some(Outcome::Command(tag)));
            }
            _ => return Ok(None),
        };
        Ok(Some(Outcome::Command(CommandTag::Named(tag))))
    }

    async fn set(&mut self, name: &str, value: Option<&str>, local: bool) -> SqlResult<&'static str> {
        // Within a routine there is a transaction, if only that of the statement that calls it.
        if local && self.state.block == Block::None && self.state.txn.is_none() {
            let message = "SET LOCAL can only be used in transaction blocks";
            self.notices.push(sql_error::Notice::warning(SqlState::NoActiveSqlTransaction, message));
            // It has no effect, whoever asks, but what is no value of the parameter is refused.
            value.map_or(Ok(()), |value| check_value(name, value))?;
            return Ok("SET");
        }
        if name == "transaction_isolation" {
            return self.state.set_isolation(value);
        }
        self.state.take_snapshot().await?;
        self.state.host.set_parameter(name, value, local)?;
        self.state.settings_changed();
        Ok("SET")
    }

    async fn discard(&mut self, what: &str) -> SqlResult<&'static str> {
        match what {
            "ALL" => {
                if self.state.block != Block::None {
                    let message = "DISCARD ALL cannot run inside a transaction block";
                    return Err(SqlError::new(SqlState::ActiveSqlTransaction, message));
                }
                self.drop_statements();
                self.close_cursor(None)?;
                self.state.take_snapshot().await?;
                self.state.host.set_parameter("session_authorization", None, false)?;
                self.state.host.settings.lock().reset_all();
                self.state.settings_changed();
                self.state.host.forget_sequences();
                self.state.hear_nothing();
                self.state.host.advisory.end().await;
                self.drop_temporary(false).await?;
                Ok("DISCARD ALL")
            }
            "SEQUENCES" => {
                self.state.host.forget_sequences();
                Ok("DISCARD SEQUENCES")
            }
            "PLANS" => Ok("DISCARD PLANS"),
            _ => {
                self.drop_temporary(false).await?;
                Ok("DISCARD TEMP")
            }
        }
    }

    /// PREPARE.
    pub(crate) async fn prepare_named(
        &mut self,
        name: &str,
        parameters: &[SqlType],
        statement: &str,
        text: &str,
    ) -> SqlResult<CommandTag> {
        self.check_statement_name(name)?;
        let declared: Vec<Oid> = parameters.iter().map(|parameter| parameter.declared()).collect();
        let tree = parser::parse(statement)?
            .pop()
            .ok_or_else(|| SqlError::new(SqlState::SyntaxError, "syntax error at end of input"))?;
        let prepared = self.prepare_tree(tree, &declared).await?;
        let preparable = matches!(
            prepared.shared.plan.load().statement,
            Statement::Query(_)
                | Statement::Insert(_)
                | Statement::Update(_)
                | Statement::Delete(_)
                | Statement::Merge(_)
                | Statement::WithChanges(_)
        );
        if !preparable {
            return Err(SqlError::new(SqlState::SyntaxError, "utility statements cannot be prepared"));
        }
        self.keep_listed(name, prepared, text.to_owned(), true)?;
        Ok(CommandTag::Named("PREPARE"))
    }

    /// EXECUTE.
    pub(crate) async fn execute_named(
        &mut self,
        name: &str,
        texts: &[String],
        eval: &EvalContext,
    ) -> SqlResult<Outcome> {
        let (plan, params) = self.named_plan(name, texts, eval).await?;
        // The protocol's Parse gives a name to any statement, DDL too.
        let audited = AuditedStatement::begin(&self.state, &plan, true);
        let outcome = Box::pin(self.run_work_of(plan, params)).await;
        AuditedStatement::end(audited, &outcome);
        outcome
    }

    /// The plan of a named statement with the values of its parameters.
    pub(crate) async fn named_plan(
        &mut self,
        name: &str,
        texts: &[String],
        eval: &EvalContext,
    ) -> SqlResult<(Arc<Plan>, Vec<Datum>)> {
        let prepared = Arc::clone(self.statement(name)?);
        if texts.len() != prepared.parameters.len() {
            let message = format!("wrong number of parameters for prepared statement \"{name}\"");
            let detail = format!("Expected {} parameters but got {}.", prepared.parameters.len(), texts.len());
            return Err(SqlError::new(SqlState::SyntaxError, message).with_detail(detail));
        }
        let snapshot = self.state.snapshot().await?;
        let context = BindContext { catalog: &snapshot.catalog, eval };
        let mut params = Vec::with_capacity(texts.len());
        for (text, oid) in texts.iter().zip(&prepared.parameters) {
            let expr = binder::bind_constant_expression(text, snapshot.catalog.declared_type(*oid), &context)?;
            params.push(plan::eval(&expr, &[], &[], eval)?);
        }
        self.note_run(name);
        Ok((self.current_plan(&prepared, crate::session::Columns::Described).await?, params))
    }

    /// CREATE TABLE … AS EXECUTE: the same statement with the named query in the place of EXECUTE.
    pub(crate) async fn create_as_execute(
        &mut self,
        create: &CreateAsExecute,
        eval: &EvalContext,
    ) -> SqlResult<Outcome> {
        let (named, params) = self.named_plan(&create.name, &create.arguments, eval).await?;
        if !matches!(named.statement, Statement::Query(_)) {
            return Err(SqlError::new(SqlState::WrongObjectType, "prepared statement is not a SELECT"));
        }
        let prepared = Arc::clone(self.statement(&create.name)?);
        let text = format!("{} {} {}", create.head, prepared.text, create.tail);
        let tree = parser::parse(&text)?.pop().ok_or_else(|| SqlError::internal("a statement without text"))?;
        let snapshot = self.state.snapshot().await?;
        let plan = Arc::new(self.state.plan(&tree, &prepared.parameters, snapshot)?);
        let existed = match &plan.statement {
            Statement::Ddl(ddl) => match &**ddl {
                Ddl::CreateTableAs { table, .. } => {
                    plan.snapshot.catalog.relation(&table.name.schema, &table.name.name).is_some()
                }
                _ => false,
            },
            _ => false,
        };
        Ok(match Box::pin(self.run_work_of(plan, params)).await? {
            // As in PostgreSQL, WITH NO DATA has no tag of its own here.
            Outcome::Command(CommandTag::Named(_)) if !existed => Outcome::Command(CommandTag::Select(0)),
            outcome => outcome,
        })
    }
}

impl SessionState {
    /// Has roles and their privileges be looked up in the present catalog; answers it.
    pub(crate) async fn take_snapshot(&mut self) -> SqlResult<Arc<Catalog>> {
        let snapshot = self.snapshot().await?;
        let catalog = Arc::clone(&snapshot.catalog);
        self.host.snapshot.store(snapshot);
        Ok(catalog)
    }

    fn set_isolation(&mut self, value: Option<&str>) -> SqlResult<&'static str> {
        if let Some(value) = value
            && parameter("default_transaction_isolation").is_some_and(|levels| normalize(levels, value).is_err())
        {
            return Err(invalid_value("transaction_isolation", value));
        }
        let mode = plan::TransactionMode {
            isolation: value.map(|value| settings::isolation(&value.to_lowercase())),
            ..Default::default()
        };
        if let (Some(txn), Block::Explicit) = (&mut self.txn, self.block) {
            txn.set_mode(mode)?;
        }
        Ok("SET")
    }

    /// Outside of a block a setting lasts at once.
    fn settings_changed(&mut self) {
        if self.block == Block::None && self.txn.is_none() {
            self.host.settings.lock().commit();
        }
    }

    fn show(&self, name: &str, of_cluster: &[Setting], rights: &Rights<'_>) -> SqlResult<Outcome> {
        rights.check_reads_setting(name)?;
        let text =
            |name: &str| plan::Field { name: name.to_owned(), sql_type: SqlType::new(Oid::TEXT), origin: (0, 0) };
        let settings = self.host.settings.lock();
        if name == "all" {
            let fields: Arc<[_]> = ["name", "setting", "description"].map(text).into();
            let visible = parameters().iter().enumerate().filter(|(_, parameter)| !parameter.hidden);
            let rows: Vec<Vec<Datum>> = visible
                .filter(|(_, parameter)| rights.reads_setting(parameter.name))
                .map(|(at, parameter)| {
                    let value = match parameter.cluster {
                        true => show_value(parameter, &cluster_value(parameter, of_cluster)),
                        false => settings.shown(at),
                    };
                    vec![Datum::text(parameter.name), Datum::text(value), Datum::text(parameter.description)]
                })
                .collect();
            return Ok(Outcome::Rows { fields, rows: RowStream::ready(rows, CommandTag::Named("SHOW")) });
        }
        let cluster = parameter(name).filter(|parameter| parameter.cluster);
        let (name, value) = match (name, &self.txn) {
            _ if cluster.is_some() => {
                let shown = |parameter| show_value(parameter, &cluster_value(parameter, of_cluster));
                (name.to_owned(), cluster.map_or_else(String::new, shown))
            }
            (_, Some(txn)) if let Some(value) = txn.mode.setting(name) => (name.to_owned(), value.to_owned()),
            ("transaction_isolation", None) => (name.to_owned(), settings.show("default_transaction_isolation")?.1),
            ("transaction_read_only", None) => (name.to_owned(), settings.show("default_transaction_read_only")?.1),
            _ => settings.show(name)?,
        };
        let rows = RowStream::ready(vec![vec![Datum::text(value)]], CommandTag::Named("SHOW"));
        Ok(Outcome::Rows { fields: Arc::from([text(&name)]), rows })
    }
}
