//! Adjacent key ranges in order, as a persistent structure: a clone shares everything, and a change copies one chunk and the
//! list of chunks. A map of a million ranges thus changes in microseconds while readers keep the version that they have.

use std::sync::Arc;

use bytes::Bytes;

/// Ranges from which a chunk is halved.
const CHUNK_MAX: usize = if cfg!(test) { 4 } else { 512 };

/// A key range.
pub trait Tile: Clone {
    /// Its first key.
    fn start(&self) -> &Bytes;

    /// The first key after it; empty for the end of the key space.
    fn end(&self) -> &Bytes;

    /// When it was last changed, for [`Tiling::since`].
    fn version(&self) -> u64 {
        0
    }
}

/// Ranges that do not overlap.
#[derive(Clone, Debug)]
pub struct Tiling<T> {
    /// None is empty.
    chunks: Arc<Vec<Arc<Chunk<T>>>>,
}

#[derive(Clone, Debug)]
struct Chunk<T> {
    tiles: Vec<T>,
    /// No tile has a higher one.
    version: u64,
}

impl<T> Default for Tiling<T> {
    fn default() -> Self {
        Self { chunks: Arc::default() }
    }
}

impl<T: Tile + PartialEq> PartialEq for Tiling<T> {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl<T: Tile> Tiling<T> {
    /// All ranges in key order.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.chunks.iter().flat_map(|chunk| &chunk.tiles)
    }

    /// How many there are.
    pub fn len(&self) -> usize {
        self.chunks.iter().map(|chunk| chunk.tiles.len()).sum()
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    /// Chunk and position of the last range for which `is_before` holds.
    fn last_where(&self, is_before: impl Fn(&T) -> bool) -> Option<(usize, usize)> {
        let chunk = self.chunks.partition_point(|chunk| is_before(&chunk.tiles[0])).checked_sub(1)?;
        Some((chunk, self.chunks[chunk].tiles.partition_point(is_before) - 1))
    }

    /// The last range that starts at or before a key.
    pub fn at(&self, key: &[u8]) -> Option<&T> {
        self.last_where(|tile| tile.start()[..] <= *key).map(|(chunk, at)| &self.chunks[chunk].tiles[at])
    }

    /// The last range that starts before an end; an empty one is the end of the key space.
    pub fn before(&self, end: &[u8]) -> Option<&T> {
        self.last_where(|tile| end.is_empty() || tile.start()[..] < *end)
            .map(|(chunk, at)| &self.chunks[chunk].tiles[at])
    }

    /// The ranges that have keys from `start` up to `end`.
    pub fn overlapping<'a>(&'a self, start: &'a [u8], end: &'a [u8]) -> impl Iterator<Item = &'a T> {
        let (chunk, at) = self.last_where(|tile| tile.start()[..] <= *start).unwrap_or((0, 0));
        let first = self.chunks.get(chunk).map_or(&[][..], |chunk| &chunk.tiles[at..]);
        let onward = first.iter().chain(self.chunks.iter().skip(chunk + 1).flat_map(|chunk| &chunk.tiles));
        let onward = onward.skip_while(move |tile| !tile.end().is_empty() && tile.end()[..] <= *start);
        onward.take_while(move |tile| end.is_empty() || tile.start()[..] < *end)
    }

    /// The ranges above a version.
    pub fn since(&self, version: u64) -> impl Iterator<Item = &T> {
        let chunks = self.chunks.iter().filter(move |chunk| chunk.version > version);
        chunks.flat_map(|chunk| &chunk.tiles).filter(move |tile| tile.version() > version)
    }

    /// The ranges in chunks that another tiling does not share: all that differ, and a few more.
    pub fn unshared<'a>(&'a self, other: &'a Self) -> impl Iterator<Item = &'a T> {
        let is_shared = move |chunk: &Arc<Chunk<T>>| {
            let twin = other.chunks.binary_search_by(|twin| twin.tiles[0].start().cmp(chunk.tiles[0].start()));
            twin.is_ok_and(|twin| Arc::ptr_eq(&other.chunks[twin], chunk))
        };
        let chunks = if Arc::ptr_eq(&self.chunks, &other.chunks) { &[][..] } else { &self.chunks[..] };
        chunks.iter().filter(move |chunk| !is_shared(chunk)).flat_map(|chunk| &chunk.tiles)
    }

    /// Whether the range that holds a key meets its neighbours, or the ends of the key space, without a gap.
    pub fn is_seamless_at(&self, key: &[u8]) -> bool {
        let Some(tile) = self.at(key) else { return false };
        let (start, end) = (tile.start(), tile.end());
        (start.is_empty() || self.before(start).is_some_and(|before| before.end() == start))
            && (end.is_empty() || self.at(end).is_some_and(|after| after.start() == end))
    }

    /// Adds a range in place of all that it overlaps.
    pub fn lay(&mut self, tile: T) {
        let overlapped: Vec<Bytes> =
            self.overlapping(tile.start(), tile.end()).map(|old| old.start().clone()).collect();
        overlapped.iter().for_each(|start| self.remove(start));
        let (index, at) =
            self.last_where(|old| old.start() < tile.start()).map_or((0, 0), |(index, at)| (index, at + 1));
        let chunks = Arc::make_mut(&mut self.chunks);
        if chunks.is_empty() {
            chunks.push(Arc::new(Chunk { tiles: Vec::new(), version: 0 }));
        }
        let chunk = Arc::make_mut(&mut chunks[index]);
        chunk.version = chunk.version.max(tile.version());
        chunk.tiles.insert(at, tile);
        if chunk.tiles.len() > CHUNK_MAX {
            let second = Chunk { tiles: chunk.tiles.split_off(CHUNK_MAX / 2), version: chunk.version };
            chunk.tiles.shrink_to_fit();
            chunks.insert(index + 1, Arc::new(second));
        }
    }

    fn remove(&mut self, start: &[u8]) {
        let Some((index, at)) = self.last_where(|tile| tile.start()[..] <= *start) else { return };
        let chunks = Arc::make_mut(&mut self.chunks);
        if chunks[index].tiles.len() == 1 {
            chunks.remove(index);
        } else {
            Arc::make_mut(&mut chunks[index]).tiles.remove(at);
        }
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    use super::*;

    impl Tile for (Bytes, Bytes, u64) {
        fn start(&self) -> &Bytes {
            &self.0
        }

        fn end(&self) -> &Bytes {
            &self.1
        }

        fn version(&self) -> u64 {
            self.2
        }
    }

    #[test]
    fn it_agrees_with_a_sorted_list_and_leaves_its_clones_alone() {
        let mut random = StdRng::seed_from_u64(1);
        let (mut tiling, mut model) = (Tiling::default(), Vec::<(Bytes, Bytes, u64)>::new());
        for version in 1..2000 {
            let (before, model_before) = (tiling.clone(), model.clone());
            let first = random.random_range(0..100_u8);
            let (start, end) = (Bytes::from(vec![first]), Bytes::from(vec![first + random.random_range(1..4)]));
            let overlaps = |tile: &(Bytes, Bytes, u64)| tile.0 < end && tile.1 > start;
            assert!(tiling.overlapping(&start, &end).eq(model.iter().filter(|tile| overlaps(tile))));
            assert_eq!(tiling.at(&start), model.iter().rfind(|tile| tile.0 <= start));
            assert_eq!(tiling.before(&end), model.iter().rfind(|tile| tile.0 < end));
            model.retain(|tile| !overlaps(tile));
            model.push((start.clone(), end.clone(), version));
            model.sort();
            tiling.lay((start, end, version));

            assert!(tiling.iter().eq(&model) && before.iter().eq(&model_before));
            assert!(tiling.since(version / 2).eq(model.iter().filter(|tile| tile.2 > version / 2)));
            let unshared: Vec<_> = tiling.unshared(&before).collect();
            assert!(unshared.iter().any(|tile| tile.2 == version) && unshared.len() <= 4 * CHUNK_MAX);
        }
    }
}
