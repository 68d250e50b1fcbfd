//! A growing set of keys in little memory, which may take a key for one of its own that is not.
//!
//! A Bloom filter whose bits for one key lie in one cache line. When it has taken as many keys as it is made for, a larger
//! one is put beside it.

use ahash::RandomState;

/// Bits for each key, of which `PROBES` are set: one other key in some hundred is taken for one of the set.
const BITS_PER_KEY: usize = 16;
const PROBES: u32 = 6;
/// Keys of the first layer; each next one takes four times as many.
const FIRST_LAYER_KEYS: usize = 1 << 18;
/// With these, 22 million keys in 42 MiB. Then every key may be in the set.
const LAYERS_MAX: usize = 4;

/// A cache line.
type Block = [u64; 8];

/// The set. Keys cannot be taken out.
#[derive(Default)]
pub(crate) struct BloomFilter {
    layers: Vec<Layer>,
    is_full: bool,
}

struct Layer {
    blocks: Box<[Block]>,
    room: usize,
}

impl BloomFilter {
    pub(crate) fn insert(&mut self, key: &[u8]) {
        if self.layers.last().is_none_or(|layer| layer.room == 0) {
            if self.layers.len() == LAYERS_MAX {
                self.is_full = true;
                return;
            }
            self.layers.push(Layer::new(FIRST_LAYER_KEYS << (2 * self.layers.len())));
        }
        let layer = self.layers.last_mut().expect("one was just added if there was none");
        layer.room -= 1;
        layer.insert(hash(key));
    }

    /// False if the key was not inserted.
    pub(crate) fn may_contain(&self, key: &[u8]) -> bool {
        let hash = hash(key);
        self.is_full || self.layers.iter().any(|layer| layer.may_contain(hash))
    }
}

/// The same in every run of the program: what is looked up does not depend on chance.
fn hash(key: &[u8]) -> u64 {
    const { RandomState::with_seeds(1, 2, 3, 4) }.hash_one(key)
}

/// The bits of a hash within its block, as word and mask.
fn bits(hash: u64) -> impl Iterator<Item = (usize, u64)> {
    let mixed = hash.wrapping_mul(0x9E37_79B9_7F4A_7C15);
    (0..PROBES).map(move |probe| {
        let bit = mixed >> (10 + 9 * probe) & 511;
        ((bit / 64) as usize, 1 << (bit % 64))
    })
}

impl Layer {
    fn new(keys: usize) -> Self {
        Self { blocks: vec![Block::default(); keys * BITS_PER_KEY / 512].into(), room: keys }
    }

    fn place(&self, hash: u64) -> usize {
        ((u128::from(hash) * self.blocks.len() as u128) >> 64) as usize
    }

    fn insert(&mut self, hash: u64) {
        let place = self.place(hash);
        bits(hash).for_each(|(word, mask)| self.blocks[place][word] |= mask);
    }

    fn may_contain(&self, hash: u64) -> bool {
        let block = &self.blocks[self.place(hash)];
        bits(hash).all(|(word, mask)| block[word] & mask != 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_key_is_found_and_few_others_are() {
        let mut filter = BloomFilter::default();
        let keys = FIRST_LAYER_KEYS as u64 * 2;
        (0..keys).for_each(|key| filter.insert(&key.to_be_bytes()));
        assert_eq!(filter.layers.len(), 2);
        assert!((0..keys).all(|key| filter.may_contain(&key.to_be_bytes())));
        let others = (keys..keys + 100_000).filter(|key| filter.may_contain(&key.to_be_bytes())).count();
        assert!(others < 2000, "{others} of 100,000");
    }
}
