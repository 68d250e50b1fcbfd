//! Cascades that wait for the end of their statement.

use access::rows::ForeignKey;
use query::{QueryEngine, Spill, SpillQueue};
use sql_error::SqlResult;

use crate::{Cascade, actions::Parent};

#[derive(Default)]
pub struct CascadeQueue {
    keys: Vec<ForeignKey>,
    /// Of each cascade: the position of its key, whether its parents are gone, and those.
    queued: SpillQueue<((u32, bool), Vec<Parent>)>,
}

impl CascadeQueue {
    pub fn push(&mut self, Cascade { foreign, is_delete, parents }: Cascade, queries: &QueryEngine) -> SqlResult<()> {
        let identity = |key: &ForeignKey| (key.oid, key.child.oid, key.parent.oid);
        let at = self.keys.iter().position(|known| identity(known) == identity(&foreign)).unwrap_or(self.keys.len());
        if at == self.keys.len() {
            self.keys.push(foreign);
        }
        self.queued.push(((at as u32, is_delete), parents), queries)
    }

    pub fn pop(&mut self) -> SqlResult<Option<Cascade>> {
        let Some(((at, is_delete), parents)) = self.queued.pop()? else { return Ok(None) };
        Ok(Some(Cascade { foreign: self.keys[at as usize].clone(), is_delete, parents }))
    }
}

impl Spill for Parent {
    fn memory(&self) -> usize {
        self.values.memory() + self.new_values.memory() + self.children.memory()
    }

    fn encode(&self, out: &mut Vec<u8>) {
        self.values.encode(out);
        self.new_values.encode(out);
        self.children.encode(out);
    }

    fn decode(input: &mut &[u8]) -> SqlResult<Self> {
        Ok(Self { values: Spill::decode(input)?, new_values: Spill::decode(input)?, children: Spill::decode(input)? })
    }
}
