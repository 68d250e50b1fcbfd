//! Dividing many numerics by one.

use super::{
    arithmetic::{first_group, quotient_scale},
    small_pow10,
};

/// A positive divisor for dividends of one scale. Its reciprocal is kept, so a quotient needs no division of 128 bits.
#[derive(Debug)]
pub struct Divisor {
    digits: u64,
    scale: u16,
    group: (i32, i32),
    dividend_scale: u16,
    /// Quotient and remainder of each power of ten by the digits.
    reciprocals: Vec<(u128, u64)>,
}

impl Divisor {
    /// `None` unless the digits are positive and fit a word.
    pub fn new((digits, scale): (i128, u16), dividend_scale: u16) -> Option<Self> {
        let word = u64::try_from(digits).ok().filter(|word| *word > 0)?;
        let reciprocals =
            (0..).map_while(small_pow10).map(|power| ((power / digits) as u128, (power % digits) as u64)).collect();
        Some(Self { digits: word, scale, group: first_group(word, scale), dividend_scale, reciprocals })
    }

    /// Digits and scale of what [`Numeric::div`](super::Numeric::div) answers; `None` if a step overflows.
    #[inline]
    pub fn quotient(&self, dividend: i64) -> Option<(i128, u16)> {
        let size = dividend.unsigned_abs();
        let scale =
            quotient_scale(first_group(size, self.dividend_scale), self.group, self.scale.max(self.dividend_scale));
        let (whole, rest) =
            self.reciprocals.get(usize::from((scale + self.scale).checked_sub(self.dividend_scale)?))?;
        let rounded = if *rest == 0 { 0 } else { size.checked_mul(*rest)?.checked_add(self.digits / 2)? / self.digits };
        let digits = i128::try_from(whole.checked_mul(size.into())?.checked_add(rounded.into())?).ok()?;
        Some((if dividend < 0 { -digits } else { digits }, scale))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Numeric;

    proptest::proptest! {
        #[test]
        fn quotients_are_those_of_the_general_division(a: i32, shift in 0..32_u32, s in 0..5_u16, b in 1..30_000_i128, t in 0..4_u16) {
            let small = |(digits, scale)| Numeric::Small { digits, scale };
            let found = small(Divisor::new((b, t), s).unwrap().quotient((a >> shift).into()).unwrap());
            let expected = small(((a >> shift).into(), s)).div(&small((b, t))).unwrap();
            assert!(found.compare(&expected).is_eq() && found.scale() == expected.scale());
        }
    }
}
