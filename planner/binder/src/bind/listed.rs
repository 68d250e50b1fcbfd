//! Built-in functions that not everybody may call. Nearly always everybody may call them all: nothing is looked for unless the
//! database has lists for some.

use catalog::rights::Privileges;
use functions::{builtin, members};
use resolver::Resolver;
use types::Oid;

use crate::bind::Binder;

impl Binder<'_> {
    /// Notes the call of a built-in function, which is known by its name and the arguments that it declares.
    pub(super) fn calling(&mut self, name: &str, args: &[Oid], variadic: Option<Oid>) {
        if has_lists(&self.resolver) {
            self.calling_listed(
                builtin::function_with(name, args, variadic).or_else(|| members::with_signature(name, args, variadic)),
            );
        }
    }

    /// Notes the function behind a conversion, also of each element of an array.
    pub(super) fn converting(&mut self, source: Oid, target: Oid) {
        if !has_lists(&self.resolver) {
            return;
        }
        let both = match (source.element_type(), target.element_type()) {
            (Some(source), Some(target)) => (source, target),
            _ => (source, target),
        };
        let found = builtin::casts().find(|cast| (cast.source, cast.target) == both);
        self.calling_listed(found.map(|cast| cast.function));
    }

    pub(super) fn calling_listed(&mut self, function: Option<Oid>) {
        let Some(function) = function else { return };
        if self.resolver.catalog().listed_functions().any(|listed| listed == function) {
            // Also in a view it is called by whoever runs the statement.
            self.acting_as(None, |binder| binder.using(function, Privileges::EXECUTE));
        }
    }
}

fn has_lists(resolver: &Resolver<'_>) -> bool {
    resolver.catalog().listed_functions().next().is_some()
}
