//! min and max of text, by its bytes.

use std::{ops::Range, sync::Arc};

use arrow::array::{ArrayRef, AsArray, BooleanArray, StringArray};
use datafusion::common::Result;

use super::{
    Groups,
    rowwise::{Held, passes},
};

#[derive(Debug)]
pub(super) struct TextExtremes {
    values: Vec<Option<String>>,
    max: bool,
    held: Held,
}

impl TextExtremes {
    pub(super) fn boxed(max: bool) -> Box<dyn Groups> {
        Box::new(Self { values: Vec::new(), max, held: Held::default() })
    }
}

impl Groups for TextExtremes {
    fn resize(&mut self, groups: usize) {
        self.values.resize(groups.max(self.values.len()), None);
    }

    fn update(&mut self, values: &[ArrayRef], groups: &[usize], filter: Option<&BooleanArray>) -> Result<()> {
        for (row, (value, group)) in values[0].as_string::<i32>().iter().zip(groups).enumerate() {
            let Some(value) = value.filter(|_| passes(filter, row)) else { continue };
            if self.values[*group].as_deref().is_none_or(|best| if self.max { value > best } else { value < best }) {
                let best = self.values[*group].get_or_insert_default();
                let had = best.capacity();
                value.clone_into(best);
                self.held.add(*group, best.capacity() - had);
            }
        }
        Ok(())
    }

    fn merge(&mut self, states: &[ArrayRef], groups: &[usize]) -> Result<()> {
        self.update(states, groups, None)
    }

    fn state(&self, range: Range<usize>) -> Result<Vec<ArrayRef>> {
        Ok(vec![self.result(range)?])
    }

    fn result(&self, range: Range<usize>) -> Result<ArrayRef> {
        Ok(Arc::new(self.values[range].iter().collect::<StringArray>()))
    }

    fn drop_first(&mut self, groups: usize) {
        self.values.drain(..groups);
        self.held.drop_first(groups);
    }

    fn groups(&self) -> usize {
        self.values.len()
    }

    fn size(&self) -> usize {
        size_of_val(&self.values[..]) + self.held.bytes()
    }

    fn fresh(&self) -> Box<dyn Groups> {
        Self::boxed(self.max)
    }
}
