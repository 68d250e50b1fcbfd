//! count(DISTINCT), with a hash set for each group. A state is the set's members one after the other.

use std::{fmt::Debug, hash::Hash, ops::Range, sync::Arc};

use ahash::AHashSet;
use arrow::{
    array::{Array, ArrayRef, AsArray, BooleanArray, Int64Array},
    compute::cast,
    datatypes::DataType,
};
use datafusion::common::{Result, internal_datafusion_err};
use types::Oid;

use super::{
    AggregateSpec, Groups,
    rowwise::{Held, blobs, passes},
};
use crate::{
    InBucket,
    integers::{Integers, is_integral},
    key_array, key_type,
};

pub(super) fn find(spec: &AggregateSpec) -> Option<Box<dyn Groups>> {
    let (true, "count", [only]) = (spec.may_hash && spec.order.is_empty(), spec.function.name, &spec.args[..]) else {
        return None;
    };
    match key_type(only.oid) {
        key if is_integral(&key) => Some(Distinct::<i64>::boxed(only.oid)),
        key => InBucket::takes(&key).then(|| Distinct::<Box<[u8]>>::boxed(only.oid)),
    }
}

trait Member: Hash + Eq + Debug + Send + Sized + 'static {
    /// Adds the keys of some rows to their groups.
    fn add(to: &mut Distinct<Self>, keys: &ArrayRef, rows: impl Iterator<Item = (usize, usize)>) -> Option<()>;
    fn write(&self, state: &mut Vec<u8>);
    /// Adds the members of a state to a group.
    fn read(to: &mut Distinct<Self>, group: usize, state: &[u8]) -> Option<()>;
}

impl Member for i64 {
    fn add(to: &mut Distinct<Self>, keys: &ArrayRef, rows: impl Iterator<Item = (usize, usize)>) -> Option<()> {
        let keys = Integers::of(keys)?;
        rows.for_each(|(row, group)| to.insert(group, keys.at(row), 0));
        Some(())
    }

    fn write(&self, state: &mut Vec<u8>) {
        state.extend(self.to_le_bytes());
    }

    fn read(to: &mut Distinct<Self>, group: usize, state: &[u8]) -> Option<()> {
        let (members, []) = state.as_chunks() else { return None };
        let missing = members.len().saturating_sub(to.sets[group].len());
        to.sets[group].reserve(missing);
        members.iter().for_each(|member| to.insert(group, Self::from_le_bytes(*member), 0));
        Some(())
    }
}

impl Member for Box<[u8]> {
    fn add(to: &mut Distinct<Self>, keys: &ArrayRef, rows: impl Iterator<Item = (usize, usize)>) -> Option<()> {
        let keys = cast(keys, &DataType::Binary).ok()?;
        let keys = keys.as_binary::<i32>();
        for (row, group) in rows {
            let key = keys.value(row);
            if !to.sets[group].contains(key) {
                to.insert(group, key.into(), key.len());
            }
        }
        Some(())
    }

    fn write(&self, state: &mut Vec<u8>) {
        state.extend((self.len() as u32).to_le_bytes());
        state.extend_from_slice(self);
    }

    fn read(to: &mut Distinct<Self>, group: usize, mut state: &[u8]) -> Option<()> {
        while let Some((length, rest)) = state.split_first_chunk() {
            let member;
            (member, state) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
            to.insert(group, member.into(), member.len());
        }
        state.is_empty().then_some(())
    }
}

#[derive(Debug)]
struct Distinct<M> {
    oid: Oid,
    sets: Vec<AHashSet<M>>,
    held: Held,
}

impl<M: Member> Distinct<M> {
    fn boxed(oid: Oid) -> Box<dyn Groups> {
        Box::new(Self { oid, sets: Vec::new(), held: Held::default() })
    }

    #[inline]
    fn insert(&mut self, group: usize, member: M, heap_bytes: usize) {
        if self.sets[group].insert(member) {
            self.held.add(group, size_of::<M>() + heap_bytes);
        }
    }
}

impl<M: Member> Groups for Distinct<M> {
    fn resize(&mut self, groups: usize) {
        self.sets.resize_with(groups.max(self.sets.len()), AHashSet::new);
    }

    fn update(&mut self, values: &[ArrayRef], groups: &[usize], filter: Option<&BooleanArray>) -> Result<()> {
        let keys = key_array(self.oid, &values[0])?;
        let nulls = keys.nulls();
        let counts = |row: usize| nulls.is_none_or(|nulls| nulls.is_valid(row)) && passes(filter, row);
        let rows = groups.iter().copied().enumerate().filter(|(row, _)| counts(*row));
        M::add(self, &keys, rows).ok_or_else(|| internal_datafusion_err!("distinct keys of type {}", keys.data_type()))
    }

    fn merge(&mut self, states: &[ArrayRef], groups: &[usize]) -> Result<()> {
        let mut states = states[0].as_binary::<i32>().iter().zip(groups);
        let merged = states.try_for_each(|(state, group)| M::read(self, *group, state.unwrap_or_default()));
        merged.ok_or_else(|| internal_datafusion_err!("aggregate state is malformed"))
    }

    fn state(&self, range: Range<usize>) -> Result<Vec<ArrayRef>> {
        Ok(vec![blobs(self.sets[range].iter().map(|set| {
            let mut state = Vec::with_capacity(set.len() * size_of::<M>());
            set.iter().for_each(|member| member.write(&mut state));
            state
        }))])
    }

    fn result(&self, range: Range<usize>) -> Result<ArrayRef> {
        Ok(Arc::new(Int64Array::from_iter_values(self.sets[range].iter().map(|set| set.len() as i64))))
    }

    fn drop_first(&mut self, groups: usize) {
        self.sets.drain(..groups);
        self.held.drop_first(groups);
    }

    fn groups(&self) -> usize {
        self.sets.len()
    }

    fn size(&self) -> usize {
        size_of_val(&self.sets[..]) + self.held.bytes()
    }

    fn fresh(&self) -> Box<dyn Groups> {
        Self::boxed(self.oid)
    }
}
