//! The rule that says as which role a user's code runs, and what it may leave behind.
//!
//! Code runs as the current user unless a [`RunAs`] is in force. Whoever runs somebody else's code names the occasion and the role;
//! the terms follow from [`RunAs::terms`] alone. They are PostgreSQL 18's, with two exceptions: jobs confine the code of other roles,
//! and maintenance keeps the search path of a caller who could become the owner anyway.
//!
//! Does not: keep the switches that are in force (`settings` does, for each session).

use catalog::{Catalog, rights::Rights};
use sql_error::{SqlError, SqlResult, SqlState};
use types::Oid;

use crate::EvalContext;

/// An occasion on which code runs as a given role. None of them lets it change the role or the session's authorization.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunAs {
    /// The owner of a SECURITY DEFINER routine, or of a schema whose elements are being made.
    Definer(Oid),
    /// The owner of the table whose rows a foreign key deletes or changes.
    ReferentialAction(Oid),
    /// The role that was current when an AFTER trigger or a deferred check was queued.
    Queuer(Oid),
    /// The owner of a table whose indexes are built, checked or analyzed, or of a materialized view that is filled.
    Maintenance(Oid),
    /// The role for which a job with more rights acts, as a subscription does for the owner of a table.
    OnBehalf(Oid),
}

/// What code may leave behind for the role that has set it off. Code inside of it is restricted at least as much.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Restriction {
    /// Anything.
    #[default]
    None,
    /// Its settings are undone, and it cannot touch the session's temporary objects, prepared statements and cursors.
    Confined,
    /// Nor can it defer a trigger: PostgreSQL's security-restricted operation.
    SecurityRestricted,
}

/// How code runs on one occasion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Terms {
    /// Its current user.
    pub role: Oid,
    /// What it may leave behind.
    pub restriction: Restriction,
    /// Its search path, in place of the caller's.
    pub search_path: Option<&'static str>,
}

/// A role switch that is in force until this is dropped.
pub struct Acting {
    /// What the code is bound and evaluated with.
    pub eval: EvalContext,
    _switch: Box<dyn Send + Sync>,
}

/// Has no schema in which anybody can put what would hide a built-in object.
const SAFE_SEARCH_PATH: &str = "pg_catalog, pg_temp";

impl RunAs {
    /// The terms for code that `caller` sets off; `None` if it runs as any other code of the caller does. `in_job`: the session
    /// has no client, so nobody has chosen to trust the code.
    pub fn terms(self, caller: &Rights<'_>, in_job: bool) -> Option<Terms> {
        let role = self.role();
        let is_other = role != caller.role();
        let (restriction, search_path) = match self {
            Self::Queuer(_) | Self::OnBehalf(_) if !is_other => return None,
            Self::ReferentialAction(_) | Self::Queuer(_) if in_job && is_other => (Restriction::Confined, None),
            Self::Definer(_) | Self::ReferentialAction(_) | Self::Queuer(_) => (Restriction::None, None),
            // By its path a caller chooses what the owner's unqualified names mean.
            Self::Maintenance(_) => {
                (Restriction::SecurityRestricted, (!caller.may_become(role)).then_some(SAFE_SEARCH_PATH))
            }
            Self::OnBehalf(_) if Rights::of_role(caller.catalog(), role).may_become(caller.role()) => {
                (Restriction::None, None)
            }
            Self::OnBehalf(_) => (Restriction::SecurityRestricted, None),
        };
        Some(Terms { role, restriction, search_path })
    }

    /// Switches the session of a context.
    pub fn enter(self, catalog: &Catalog, eval: &EvalContext) -> SqlResult<Acting> {
        match &eval.host {
            Some(host) => host.run_as(self, catalog, eval),
            None => Ok(self.without_session(catalog, eval)),
        }
    }

    /// Without a session there are no settings, and no routine can be called.
    pub(crate) fn without_session(self, catalog: &Catalog, eval: &EvalContext) -> Acting {
        let user = catalog.get(self.role()).map_or("", catalog::Descriptor::name).into();
        Acting::new(EvalContext { user, ..eval.clone() }, ())
    }

    fn role(self) -> Oid {
        let (Self::Definer(role)
        | Self::ReferentialAction(role)
        | Self::Queuer(role)
        | Self::Maintenance(role)
        | Self::OnBehalf(role)) = self;
        role
    }
}

impl Restriction {
    /// 42501 for what would stay in the session after the code has ended.
    pub fn check_may_leave(self, action: &str) -> SqlResult<()> {
        if self == Self::None { Ok(()) } else { Err(refused(action)) }
    }

    /// 42501 where a trigger may not wait for the end of the transaction.
    pub fn check_may_defer(self) -> SqlResult<()> {
        if self == Self::SecurityRestricted { Err(refused("fire deferred trigger")) } else { Ok(()) }
    }
}

impl Acting {
    /// `switch` switches back when it is dropped.
    pub fn new(eval: EvalContext, switch: impl Send + Sync + 'static) -> Self {
        Self { eval, _switch: Box::new(switch) }
    }
}

fn refused(action: &str) -> SqlError {
    SqlError::new(SqlState::InsufficientPrivilege, format!("cannot {action} within security-restricted operation"))
}
