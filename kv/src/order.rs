//! Putting many keys in order.
//!
//! Keys of one table or index begin alike, and lie anywhere in memory. So what follows the common beginning is compared as a
//! number that stands beside the others; only where that is the same the keys themselves are looked at.

/// Sorts items by their keys.
pub(crate) fn sort_by_key<T>(items: &mut [T], key: impl for<'a> Fn(&'a T) -> &'a [u8]) {
    let Some(first) = items.first() else { return };
    if items.is_sorted_by(|a, b| key(a) <= key(b)) {
        return;
    }
    let first = key(first);
    let alike = items.iter().fold(first.len(), |alike, item| common(&first[..alike], key(item)));
    let number = |item: &T| number_at(key(item), alike);
    items.sort_by_cached_key(number);
    for same in items.chunk_by_mut(|a, b| number(a) == number(b)) {
        same.sort_unstable_by(|a, b| key(a).cmp(key(b)));
    }
}

/// How many bytes two keys begin with alike.
#[inline]
pub(crate) fn common(a: &[u8], b: &[u8]) -> usize {
    let mut alike = 0;
    while let (Some(a), Some(b)) = (a[alike..].first_chunk(), b[alike..].first_chunk()) {
        match u64::from_le_bytes(*a) ^ u64::from_le_bytes(*b) {
            0 => alike += size_of::<u64>(),
            unlike => return alike + unlike.trailing_zeros() as usize / 8,
        }
    }
    alike + a[alike..].iter().zip(&b[alike..]).take_while(|(a, b)| a == b).count()
}

/// The next bytes as a number; where there are none, zeros: no other key comes before one that ends.
#[inline]
pub(crate) fn number_at(key: &[u8], at: usize) -> u64 {
    let rest = &key[at..];
    match rest.first_chunk() {
        Some(bytes) => u64::from_be_bytes(*bytes),
        None => {
            let mut bytes = [0; size_of::<u64>()];
            bytes[..rest.len()].copy_from_slice(rest);
            u64::from_be_bytes(bytes)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_order_is_that_of_bytes() {
        let texts = ["ab", "abc", "ab\0", "ab\0\0\0\0\0\0\0\0", "abcdefghijk", "abcdefghijj", "ab\u{7f}", "ab", "abd"];
        let mut sorted = texts.map(str::as_bytes);
        let mut expected = sorted;
        expected.sort_unstable();
        sort_by_key(&mut sorted, |text| *text);
        assert_eq!(sorted, expected);
        let mut numbers: Vec<[u8; 12]> = Vec::new();
        for number in 0..500_u64 {
            let mut key = [7; 12];
            key[2..10].copy_from_slice(&(number.wrapping_mul(0x9E37_79B9_7F4A_7C15) % 251).to_be_bytes());
            key[11] = number as u8;
            numbers.push(key);
        }
        let mut expected = numbers.clone();
        expected.sort_unstable();
        sort_by_key(&mut numbers, |key| key);
        assert_eq!(numbers, expected);
    }
}
