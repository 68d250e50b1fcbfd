//! Built-in functions that not everybody may call. Nearly always everybody may call them all: nothing is looked for unless the
//! database has lists for some.

use catalog::rights::Privileges;
use functions::builtin;
use types::Oid;

use super::{Binder, Resolver};

impl Binder<'_> {
    /// Notes the call of a built-in function, which is known by its name and the arguments that it declares.
    pub(super) fn calling(&mut self, name: &str, args: &[Oid], variadic: Option<Oid>) {
        if self.resolver.has_lists() {
            self.calling_listed(builtin::function_with(name, args, variadic));
        }
    }

    /// Notes the function behind a conversion, also of each element of an array.
    pub(super) fn converting(&mut self, source: Oid, target: Oid) {
        if !self.resolver.has_lists() {
            return;
        }
        let both = match (source.element_type(), target.element_type()) {
            (Some(source), Some(target)) => (source, target),
            _ => (source, target),
        };
        let found = builtin::casts().find(|cast| (cast.source, cast.target) == both);
        self.calling_listed(found.map(|cast| cast.function));
    }

    fn calling_listed(&mut self, function: Option<Oid>) {
        let Some(function) = function else { return };
        if self.resolver.catalog().listed_functions().any(|listed| listed == function) {
            // Also in a view it is called by whoever runs the statement.
            self.acting_as(None, |binder| binder.using(function, Privileges::EXECUTE));
        }
    }
}

impl Resolver<'_> {
    fn has_lists(&self) -> bool {
        self.catalog().listed_functions().next().is_some()
    }
}
