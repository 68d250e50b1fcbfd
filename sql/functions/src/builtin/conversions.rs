//! Which conversions depend on nothing but the value: only those can be in indexes and generated columns.

use types::Oid;

use super::casts;

/// Types whose text depends on settings or on the catalog, read or written.
const UNSTEADY: [Oid; 6] = [Oid::DATE, Oid::TIMESTAMP, Oid::TIMESTAMPTZ, Oid::INTERVAL, Oid::MONEY, Oid::RECORD];

/// Types that are read by settings and written without.
const UNSTEADY_TO_READ: [Oid; 2] = [Oid::TIME, Oid::TIMETZ];

/// Conversions by functions that look at the time zone or another setting.
const UNSTEADY_PAIRS: [(Oid, Oid); 13] = [
    (Oid::TEXT, Oid::REGCLASS),
    (Oid::VARCHAR, Oid::REGCLASS),
    (Oid::MONEY, Oid::NUMERIC),
    (Oid::NUMERIC, Oid::MONEY),
    (Oid::INT4, Oid::MONEY),
    (Oid::INT8, Oid::MONEY),
    (Oid::DATE, Oid::TIMESTAMPTZ),
    (Oid::TIME, Oid::TIMETZ),
    (Oid::TIMESTAMP, Oid::TIMESTAMPTZ),
    (Oid::TIMESTAMPTZ, Oid::DATE),
    (Oid::TIMESTAMPTZ, Oid::TIME),
    (Oid::TIMESTAMPTZ, Oid::TIMESTAMP),
    (Oid::TIMESTAMPTZ, Oid::TIMETZ),
];

/// Whether a value converts in the same way whoever asks, and whenever.
pub fn is_steady_conversion(from: Oid, to: Oid) -> bool {
    if from == to {
        return true;
    }
    if let (Some(from), Some(to)) = (from.element_type(), to.element_type()) {
        return is_steady_conversion(from, to);
    }
    if UNSTEADY_PAIRS.contains(&(from, to)) {
        return false;
    }
    // Anything else without a cast of its own goes by way of text.
    casts().any(|cast| cast.source == from && cast.target == to && cast.method != 'i')
        || !(is_unsteady(from) || is_unsteady(to) || UNSTEADY_TO_READ.contains(&to))
}

fn is_unsteady(oid: Oid) -> bool {
    UNSTEADY.contains(&oid)
        || oid.is_object_name()
        || oid.is_enum()
        || oid.is_row()
        || oid.element_type().is_some()
        || oid.range_subtype().is_some()
        || oid.range_of_multirange().is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_of_moments_depends_on_settings() {
        assert!(!is_steady_conversion(Oid::TEXT, Oid::DATE));
        assert!(!is_steady_conversion(Oid::TIMESTAMPTZ, Oid::DATE));
        assert!(!is_steady_conversion(Oid::DATE, Oid::TEXT));
        assert!(!is_steady_conversion(Oid::TEXT, Oid::TIME));
        assert!(is_steady_conversion(Oid::TIME, Oid::TEXT));
        assert!(is_steady_conversion(Oid::TIMESTAMP, Oid::DATE));
        assert!(is_steady_conversion(Oid::TEXT, Oid::INT4));
        assert!(is_steady_conversion(Oid::INT4, Oid::INT8));
        assert!(is_steady_conversion(Oid::VARCHAR, Oid::TEXT));
    }
}
