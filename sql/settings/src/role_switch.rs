//! The role switches that are in force in a session: see [`RunAs`].
//!
//! # Invariants
//! * They are no parameters, so no SET, RESET, savepoint or commit ends one. Only dropping its [`RoleSwitch`] does, which also
//!   happens when a statement fails or is cancelled.
//! * A switch is restricted at least as much as the one around it.

use std::sync::Arc;

use catalog::{Catalog, rights::Rights};
use functions::{Restriction, RunAs, Terms};
use parking_lot::Mutex;
use types::Oid;

use crate::{Mark, Settings, identity::Identities};

/// The switches of a session, the outermost first.
#[derive(Clone, Debug, Default)]
pub(crate) struct Switches {
    frames: Vec<Frame>,
    /// How many there have been.
    count: u64,
}

#[derive(Clone, Debug)]
struct Frame {
    number: u64,
    role: Oid,
    restriction: Restriction,
    /// The current user has changed with it.
    is_other: bool,
    /// Where settings go back to at its end.
    undo: Option<Mark>,
}

/// Switches back when it is dropped. That takes the lock on the settings.
#[must_use = "the switch ends when this is dropped"]
pub struct RoleSwitch(Option<(Arc<Mutex<Settings>>, u64)>);

impl RoleSwitch {
    /// Switches a session.
    pub fn enter(run_as: RunAs, shared: &Arc<Mutex<Settings>>, identities: &Identities, catalog: &Catalog) -> Self {
        let mut settings = shared.lock();
        let caller = Rights::of_role(catalog, identities.current_role(&settings, catalog));
        let Some(Terms { role, restriction, search_path }) = run_as.terms(&caller, identities.is_of_job()) else {
            return Self(None);
        };
        let (undo, is_other) = ((restriction != Restriction::None).then(|| settings.mark()), role != caller.role());
        let restriction = restriction.max(settings.restriction());
        settings.switches.count += 1;
        let number = settings.switches.count;
        settings.switches.frames.push(Frame { number, role, restriction, is_other, undo });
        if is_other {
            settings.next_generation();
        }
        if let Some(path) = search_path {
            assert!(undo.is_some(), "the caller gets its search path back");
            settings.put("search_path", path, true);
        }
        Self(Some((Arc::clone(shared), number)))
    }
}

impl Drop for RoleSwitch {
    fn drop(&mut self) {
        let Some((shared, number)) = &self.0 else { return };
        let mut settings = shared.lock();
        // Those inside of it end with it, so it may have ended already.
        if settings.switches.frames.iter().rev().all(|frame| frame.number != *number) {
            return;
        }
        while let Some(frame) = settings.switches.frames.pop_if(|frame| frame.number >= *number) {
            if let Some(mark) = frame.undo {
                settings.rollback_to(mark);
            }
            if frame.is_other {
                settings.next_generation();
            }
        }
    }
}

impl Settings {
    /// What the code that runs now may leave behind.
    pub fn restriction(&self) -> Restriction {
        self.switches.frames.last().map_or(Restriction::None, |frame| frame.restriction)
    }

    /// Whether a switch has changed the current user.
    pub fn is_switched(&self) -> bool {
        self.switches.frames.iter().any(|frame| frame.is_other)
    }

    /// The role of the innermost switch.
    pub(crate) fn switched_role(&self) -> Option<Oid> {
        self.switches.frames.last().map(|frame| frame.role)
    }
}

#[cfg(test)]
mod tests {
    use catalog::{Descriptor, RoleDescriptor};

    use super::*;
    use crate::Gate;

    const ADMIN: Oid = Oid(10);
    const OWNER: Oid = Oid(20_000);
    const OTHER: Oid = Oid(20_001);

    struct Session {
        catalog: Catalog,
        settings: Arc<Mutex<Settings>>,
        identities: Identities,
    }

    impl Session {
        fn of(user: &str, identities: fn(&RoleDescriptor) -> Identities) -> Self {
            let mut catalog = Catalog::default();
            for (oid, name) in [(ADMIN, "admin"), (OWNER, "owner"), (OTHER, "other")] {
                let role = RoleDescriptor { superuser: oid == ADMIN, ..RoleDescriptor::new(oid, name) };
                catalog.put(Descriptor::Role(Arc::new(role)));
            }
            let mut settings = Settings::default();
            settings.force("session_authorization", user);
            let identities = identities(catalog.role(user).expect("one of the roles"));
            Self { catalog, settings: Arc::new(Mutex::new(settings)), identities }
        }

        fn enter(&self, run_as: RunAs) -> RoleSwitch {
            RoleSwitch::enter(run_as, &self.settings, &self.identities, &self.catalog)
        }

        fn user(&self) -> String {
            self.identities.names(&self.settings.lock(), &self.catalog).1.to_string()
        }

        fn set(&self, name: &str, value: Option<&str>) -> bool {
            let gate = Gate { catalog: &self.catalog, identities: &self.identities };
            gate.set(&mut self.settings.lock(), name, value, false).is_ok()
        }

        fn path(&self) -> String {
            self.settings.lock().shown_value("search_path").to_owned()
        }
    }

    #[test]
    fn only_its_end_leads_out_of_a_switch() {
        let session = Session::of("admin", Identities::new);
        for occasion in [RunAs::Definer, RunAs::ReferentialAction, RunAs::Queuer, RunAs::Maintenance, RunAs::OnBehalf] {
            let switch = session.enter(occasion(OWNER));
            for name in ["role", "session_authorization"] {
                assert!(!session.set(name, Some("admin")) && !session.set(name, None));
            }
            assert!(!session.set("session_replication_role", Some("replica")));
            session.settings.lock().reset_all();
            session.settings.lock().rollback();
            session.settings.lock().commit();
            assert_eq!(session.user(), "owner");
            drop(switch);
            assert_eq!(session.user(), "admin");
        }
    }

    #[test]
    fn an_inner_switch_is_restricted_by_the_outer_one_and_ends_with_it() {
        let session = Session::of("admin", Identities::new);
        let outer = session.enter(RunAs::Maintenance(OWNER));
        let _inner = session.enter(RunAs::Definer(OTHER));
        assert_eq!(session.settings.lock().restriction(), Restriction::SecurityRestricted);
        drop(outer);
        assert_eq!(session.user(), "admin");
        assert_eq!(session.settings.lock().restriction(), Restriction::None);
    }

    #[test]
    fn a_cascade_keeps_its_settings_for_a_client_but_not_for_a_job() {
        let kept = |session: Session| {
            let switch = session.enter(RunAs::ReferentialAction(OWNER));
            assert!(session.set("search_path", Some("theirs")));
            drop(switch);
            session.path() == "theirs"
        };
        assert!(kept(Session::of("admin", Identities::new)));
        assert!(!kept(Session::of("admin", Identities::of_job)));
    }

    #[test]
    fn maintenance_takes_the_search_path_only_of_who_can_become_the_owner() {
        for (user, path) in [("admin", "mine"), ("owner", "mine"), ("other", "pg_catalog, pg_temp")] {
            let session = Session::of(user, Identities::new);
            assert!(session.set("search_path", Some("mine")));
            let switch = session.enter(RunAs::Maintenance(OWNER));
            assert_eq!(session.path(), path);
            drop(switch);
            assert_eq!(session.path(), "mine");
        }
    }
}
