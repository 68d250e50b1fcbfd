//! Pins the names under which descriptors are stored: renaming a field or a variant changes the disk format.
//!
//! `stored_names.txt` has a line for each path through the JSON. A line is never changed or removed; a new field, which
//! needs a default, adds one. `UPDATE_GOLDENFILES=1` adds the new ones.

use std::collections::{BTreeSet, HashMap};

use catalog::{
    ArgumentMode, CastMethod, CheckOption, ConstraintKind, DdlEvent, Deferrable, Identity, IndexMethod, IndexState,
    Language, Parallel, PolicyCommand, ReferentialAction, RoutineKind, Sharding, TriggerEnabled, TriggerEvent,
    TriggerTiming, TypeKind, Verification, Volatility,
    partition::{PartitionBound, PartitionStrategy, RangeValue},
    rights::{DefaultScope, SystemObject},
    tuning::ReplicaIdentity,
};
use serde_reflection::{ContainerFormat, Format, Named, Registry, Tracer, TracerConfig, VariantFormat};
use types::textsearch::Template;

use crate::{
    codec::Stored,
    jobs::{Job, JobState, RestoreTarget, Task},
    prepared_catalog::CatalogChange,
    replication::{Origin, Plugin, Slot},
    undeleted::UndeletedRows,
};

const PINNED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/stored_names.txt");

fn registry() -> Registry {
    let mut tracer = Tracer::new(TracerConfig::default());
    macro_rules! trace {
        ($($traced:ty)*) => { $(tracer.trace_simple_type::<$traced>().expect(stringify!($traced));)* };
    }
    // The tracer finds only the first variant of an enum inside of another type.
    trace!(
        ArgumentMode CastMethod CheckOption DdlEvent Deferrable ReferentialAction ConstraintKind DefaultScope Identity IndexMethod
        IndexState Verification Language Parallel RangeValue PartitionBound PartitionStrategy PolicyCommand ReplicaIdentity RoutineKind
        Sharding SystemObject Template TriggerEnabled TriggerEvent TriggerTiming TypeKind Volatility Stored CatalogChange
        JobState RestoreTarget Task Plugin catalog::TemporalKey
    );
    trace!(Job Slot Origin UndeletedRows);
    tracer.registry().expect("every stored enum is listed above")
}

struct Paths<'r> {
    registry: &'r Registry,
    found: BTreeSet<String>,
    /// The paths of the types that enclose the present value, for types that contain themselves.
    enclosing: HashMap<String, String>,
}

impl Paths<'_> {
    fn value(&mut self, path: &str, format: &Format) {
        match format {
            Format::TypeName(name) => self.container(path, name),
            Format::Option(inner) => self.value(&format!("{path}?"), inner),
            Format::Seq(inner) | Format::TupleArray { content: inner, .. } => self.value(&format!("{path}[]"), inner),
            Format::Map { value, .. } => self.value(&format!("{path}{{}}"), value),
            Format::Tuple(items) => self.items(path, items),
            scalar => drop(self.found.insert(format!("{path} {scalar:?}"))),
        }
    }

    fn items(&mut self, path: &str, items: &[Format]) {
        items.iter().enumerate().for_each(|(at, item)| self.value(&format!("{path}[{at}]"), item));
    }

    fn fields(&mut self, path: &str, fields: &[Named<Format>]) {
        fields.iter().for_each(|field| self.value(&format!("{path}.{}", field.name), &field.value));
    }

    fn container(&mut self, path: &str, name: &str) {
        if let Some(first) = self.enclosing.get(name) {
            self.found.insert(format!("{path} as {first}"));
            return;
        }
        self.enclosing.insert(name.to_owned(), path.to_owned());
        match &self.registry[name] {
            ContainerFormat::UnitStruct => self.value(path, &Format::Unit),
            ContainerFormat::NewTypeStruct(inner) => self.value(path, inner),
            ContainerFormat::TupleStruct(items) => self.items(path, items),
            ContainerFormat::Struct(fields) => self.fields(path, fields),
            ContainerFormat::Enum(variants) => variants.values().for_each(|variant| self.variant(path, variant)),
        }
        self.enclosing.remove(name);
    }

    fn variant(&mut self, path: &str, variant: &Named<VariantFormat>) {
        let path = format!("{path}/{}", variant.name);
        match &variant.value {
            VariantFormat::NewType(inner) => self.value(&path, inner),
            VariantFormat::Tuple(items) => self.items(&path, items),
            VariantFormat::Struct(fields) => self.fields(&path, fields),
            VariantFormat::Unit | VariantFormat::Variable(_) => self.value(&path, &Format::Unit),
        }
    }
}

#[test]
fn stored_names_stay() {
    let registry = registry();
    let mut paths = Paths { registry: &registry, found: BTreeSet::new(), enclosing: HashMap::new() };
    paths.container("descriptor", "Stored");
    paths.container("prepared", "CatalogChange");
    paths.container("job", "Job");
    paths.container("slot", "Slot");
    paths.container("origin", "Origin");
    paths.container("undeleted", "UndeletedRows");
    let pinned = std::fs::read_to_string(PINNED).expect("the pinned names");
    let lost: Vec<_> = pinned.lines().filter(|line| !paths.found.contains(*line)).collect();
    assert!(lost.is_empty(), "stored descriptors have names that are no longer read: {lost:#?}");
    let all: String = paths.found.iter().flat_map(|line| [line, "\n"]).collect();
    if std::env::var_os("UPDATE_GOLDENFILES").is_some() {
        return std::fs::write(PINNED, all).expect("the names are written");
    }
    assert!(all == pinned, "there are new stored names: pin them with UPDATE_GOLDENFILES=1");
}
