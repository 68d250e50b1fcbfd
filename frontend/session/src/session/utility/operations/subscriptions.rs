//! CREATE, ALTER and DROP SUBSCRIPTION. A subscription is a job, whose runner is stopped for each change and starts anew.

use catalog::{Catalog, Descriptor};
use catalog_store::{
    jobs::{Job, JobState, Task},
    records::{self, Claim, Record},
    replication::{Origin, SubscribedTable, Subscription},
};
use plan::{ListChange, StatementOptions, SubscriptionChange};
use replication::{Publisher, slots};
use sql_error::{Notice, SqlError, SqlResult, SqlState};
use types::Oid;

use crate::{
    Session,
    session::utility::operations::{Caller, options::Options, require_superuser},
};

/// How long a runner gets to notice that it is to stop.
const STOP_MS: u32 = 30_000;

fn prerequisite(message: &str) -> SqlError {
    SqlError::new(SqlState::ObjectNotInPrerequisiteState, message)
}

fn description(subscription: &Subscription) -> String {
    format!("\"{}\" from {}", subscription.name, subscription.shown_connection)
}

/// The options that CREATE and SET share. Answers `slot_name` if it is among them.
fn common_options(options: &mut Options) -> SqlResult<Option<Option<String>>> {
    for name in ["binary", "streaming", "two_phase", "disable_on_error", "failover"] {
        options.fixed(name, &["false", "off", "0"])?;
    }
    // Every commit is durable here.
    options.fixed("synchronous_commit", &["on", "off", "local"])?;
    options.fixed("origin", &["any"])?;
    let slot = options.text("slot_name")?.map(|name| Some(name).filter(|name| name != "none"));
    slot.iter().flatten().try_for_each(|name| slots::check_name(name))?;
    Ok(slot)
}

/// Makes its tables those that are published now.
async fn refresh(subscription: &mut Subscription, catalog: &Catalog, copies: bool) -> SqlResult<()> {
    let mut publisher = Publisher::connect(&subscription.connection, &subscription.name, false).await?;
    let mut tables = Vec::new();
    for remote in publisher.tables(&subscription.publications).await? {
        let Some(Descriptor::Table(table)) = catalog.relation(&remote.schema, &remote.name) else {
            let message = format!("relation \"{}.{}\" does not exist", remote.schema, remote.name);
            return Err(SqlError::new(SqlState::UndefinedTable, message));
        };
        let known = subscription.tables.iter().find(|known| known.oid == table.oid);
        tables.push(known.cloned().unwrap_or(SubscribedTable { oid: table.oid, copies }));
    }
    publisher.close().await;
    subscription.tables = tables;
    Ok(())
}

fn change_list(list: &mut Vec<String>, how: ListChange, names: &[String]) -> SqlResult<()> {
    if how == ListChange::Set {
        list.clear();
    }
    for name in names {
        match (list.contains(name), how) {
            (true, ListChange::Drop) if list.len() > 1 => list.retain(|known| known != name),
            (true, ListChange::Drop) => {
                return Err(SqlError::new(
                    SqlState::InvalidObjectDefinition,
                    "cannot drop all the publications from a subscription",
                ));
            }
            (false, ListChange::Drop) => {
                return Err(SqlError::new(
                    SqlState::InvalidObjectDefinition,
                    format!("publication \"{name}\" is not in the subscription"),
                ));
            }
            (true, _) => {
                return Err(SqlError::new(
                    SqlState::DuplicateObject,
                    format!("publication name \"{name}\" used more than once"),
                ));
            }
            (false, _) => list.push(name.clone()),
        }
    }
    Ok(())
}

impl Session {
    pub(super) async fn change_subscription(
        &mut self,
        caller: &Caller,
        name: &str,
        change: &SubscriptionChange,
    ) -> SqlResult<()> {
        require_superuser(caller, "create or change subscriptions")?;
        // One such statement at a time, so that no name is given twice. No job has this name.
        let busy = || SqlError::new(SqlState::LockNotAvailable, "another statement is changing a subscription");
        let _alone =
            Claim::take::<Job>(self.state.engine.client(), "subscriptions", STOP_MS).await?.ok_or_else(busy)?;
        let missing = format!("subscription \"{name}\" does not exist");
        let mut found = self.subscription_job(name).await?;
        // A new connection string needs no key for the old one.
        if let Some((job, subscription)) =
            found.as_mut().filter(|_| !matches!(change, SubscriptionChange::Connection(_)))
        {
            let opened = self.state.engine.store().credentials.open(job.clone())?;
            opened.subscription().into_iter().for_each(|opened| subscription.clone_from(opened));
        }
        match (found, change) {
            (Some(_), SubscriptionChange::Create { .. }) => Err(taken(name)),
            (None, SubscriptionChange::Create { connection, publications, options }) => {
                self.create_subscription(caller, (name, connection, publications), options).await
            }
            (None, SubscriptionChange::Drop { if_exists: true }) => {
                self.notices.push(Notice::plain(format!("{missing}, skipping")));
                Ok(())
            }
            (None, _) => Err(SqlError::new(SqlState::UndefinedObject, missing)),
            (Some((job, subscription)), SubscriptionChange::Drop { .. }) => {
                self.drop_subscription(&job, subscription).await
            }
            (Some((job, mut subscription)), change) => {
                self.alter_subscription(&caller.catalog, &mut subscription, change).await?;
                let is_enabled = if let SubscriptionChange::Enable(enable) = change {
                    *enable
                } else {
                    job.state != JobState::Paused
                };
                if is_enabled && subscription.slot.is_none() {
                    return Err(prerequisite("a subscription without a slot name cannot be enabled"));
                }
                self.store_subscription(&job, subscription, is_enabled).await
            }
        }
    }

    async fn subscription_job(&self, name: &str) -> SqlResult<Option<(Job, Subscription)>> {
        let is_it = |one: &&Subscription| one.name == name && one.database == self.state.database;
        let jobs = Job::all(self.state.engine.client()).await?;
        Ok(jobs.iter().find_map(|job| Some((job.clone(), job.subscription().filter(is_it)?.clone()))))
    }

    async fn create_subscription(
        &mut self,
        caller: &Caller,
        (name, connection, publications): (&str, &str, &[String]),
        options: &StatementOptions,
    ) -> SqlResult<()> {
        let mut options = Options::new(options);
        let connects = options.flag("connect")?.unwrap_or(true);
        let mut flag = |name: &str| match options.flag(name)? {
            Some(true) if !connects => Err(SqlError::new(
                SqlState::SyntaxError,
                format!("connect = false and {name} = true are mutually exclusive options"),
            )),
            given => Ok(given.unwrap_or(connects)),
        };
        let (is_enabled, creates_slot, copies) = (flag("enabled")?, flag("create_slot")?, flag("copy_data")?);
        let slot = common_options(&mut options)?.unwrap_or_else(|| Some(name.to_owned()));
        options.finish()?;
        if slot.is_none() && (is_enabled || creates_slot) {
            let message = "subscription with slot_name = NONE must also set enabled = false and create_slot = false";
            return Err(SqlError::new(SqlState::SyntaxError, message));
        }
        let store = self.state.engine.store();
        let mut subscription = Subscription {
            oid: Oid(store.new_object_id().await?),
            name: name.to_owned(),
            database: self.state.database,
            owner: caller.role,
            connection: connection.to_owned(),
            shown_connection: Publisher::shown(connection)?,
            publications: Vec::new(),
            slot,
            tables: Vec::new(),
            skip: 0,
        };
        change_list(&mut subscription.publications, ListChange::Add, publications)?;
        if connects {
            refresh(&mut subscription, &caller.catalog, copies).await?;
        }
        let mut made = None;
        if let Some(slot) = subscription.slot.clone().filter(|_| creates_slot) {
            let mut publisher = Publisher::connect(connection, name, true).await?;
            publisher.create_slot(&slot).await?;
            made = Some((publisher, slot));
        }
        let state = if is_enabled { JobState::Running } else { JobState::Paused };
        let created =
            Job::create(store, caller.role, description(&subscription), Task::Subscription(subscription), state).await;
        if let Some((mut publisher, slot)) = made {
            match created.is_ok() {
                true => self.notices.push(Notice::plain(format!("created replication slot \"{slot}\" on publisher"))),
                false => publisher.drop_slot(&slot).await?,
            }
            publisher.close().await;
        }
        created.map(drop)
    }

    async fn alter_subscription(
        &self,
        catalog: &Catalog,
        subscription: &mut Subscription,
        change: &SubscriptionChange,
    ) -> SqlResult<()> {
        use SubscriptionChange::{Connection, Owner, Publications, Refresh, Rename, Set, Skip};
        let mut options = match change {
            Publications(_, _, options) | Refresh(options) | Set(options) | Skip(options) => Options::new(options),
            _ => Options::new(&Vec::new()),
        };
        match change {
            Connection(connection) => {
                (subscription.connection, subscription.shown_connection) =
                    (connection.clone(), Publisher::shown(connection)?);
            }
            Publications(..) | Refresh(_) => {
                let mut refreshes = true;
                if let Publications(how, names, _) = change {
                    change_list(&mut subscription.publications, *how, names)?;
                    refreshes = options.flag("refresh")?.unwrap_or(true);
                }
                let copies = options.flag("copy_data")?.unwrap_or(true);
                if refreshes {
                    refresh(subscription, catalog, copies).await?;
                }
            }
            Set(_) => subscription.slot = common_options(&mut options)?.unwrap_or(subscription.slot.take()),
            Skip(_) => {
                let lsn = |text: &str| if text == "none" { Some(0) } else { replication::parse_lsn(text) };
                subscription.skip = options.parsed("lsn", "an LSN or NONE", lsn)?.unwrap_or(0);
            }
            Rename(name) if self.subscription_job(name).await?.is_some() => return Err(taken(name)),
            Rename(name) => subscription.name.clone_from(name),
            Owner(role) => {
                subscription.owner = self.role_named(catalog, role)?.oid;
                require_superuser(
                    &Caller { catalog: catalog.clone().into(), role: subscription.owner },
                    "own a subscription",
                )?;
            }
            SubscriptionChange::Create { .. } | SubscriptionChange::Enable(_) | SubscriptionChange::Drop { .. } => {}
        }
        options.finish()
    }

    /// Stops its runner, and forgets the copies of the tables that it has no more.
    async fn store_subscription(&self, job: &Job, subscription: Subscription, is_enabled: bool) -> SqlResult<()> {
        let (client, name) = (self.state.engine.client(), job.name());
        let store = |job: Option<Job>, state| {
            let (description, task) = (description(&subscription), Some(Task::Subscription(subscription.clone())));
            let job = job.map(|job| Job {
                description,
                task,
                state,
                attempt: job.attempt + 1,
                error: None,
                stream: None,
                ..job
            });
            job.map(|job| self.state.engine.store().credentials.seal(job, client.cluster_version())).transpose()
        };
        records::update(client, &name, |job| store(job, JobState::Paused)).await?;
        let stopped = Claim::take::<Job>(client, &name, STOP_MS).await?;
        stopped
            .ok_or_else(|| prerequisite("the subscription is disabled now, but its worker has not stopped yet"))?
            .release()
            .await;
        self.forget_origins(subscription.oid, |table| {
            !table.is_invalid() && subscription.tables.iter().all(|one| one.oid != table)
        })
        .await?;
        if is_enabled {
            records::update(client, &name, |job| store(job, JobState::Running)).await?;
            self.state.engine.store().job_added.notify_one();
        }
        Ok(())
    }

    async fn forget_origins(&self, subscription: Oid, goes: impl Fn(Oid) -> bool) -> SqlResult<()> {
        let client = self.state.engine.client();
        for (table, lsn) in Origin::of(client, subscription).await? {
            if goes(table) {
                records::update::<Origin>(client, &Origin { subscription, table, lsn }.name(), |_| Ok(None)).await?;
            }
        }
        Ok(())
    }

    async fn drop_subscription(&mut self, job: &Job, subscription: Subscription) -> SqlResult<()> {
        self.store_subscription(job, subscription.clone(), false).await?;
        if let Some(slot) = &subscription.slot {
            let hint = "The subscription is disabled. Use ALTER SUBSCRIPTION ... SET (slot_name = NONE) to drop it without its slot.";
            let connected = Publisher::connect(&subscription.connection, &subscription.name, true).await;
            let mut publisher = connected.map_err(|error| error.with_hint(hint))?;
            publisher.drop_slot(slot).await.map_err(|error| error.with_hint(hint))?;
            publisher.close().await;
            self.notices.push(Notice::plain(format!("dropped replication slot \"{slot}\" on publisher")));
        }
        records::update::<Job>(self.state.engine.client(), &job.name(), |_| Ok(None)).await?;
        self.forget_origins(subscription.oid, |_| true).await
    }
}

fn taken(name: &str) -> SqlError {
    SqlError::new(SqlState::DuplicateObject, format!("subscription \"{name}\" already exists"))
}
