//! Parameters of operator classes. They say how large PostgreSQL makes the entries of indexes; the methods that have any keep no
//! entries here, so the parameters are checked, kept and shown.

use sql_error::{SqlError, SqlResult, SqlState};

/// Classes with parameters: the class, the parameter, its least and its greatest value.
const OPTIONS: [(&str, &str, f64, f64); 23] = [
    ("tsvector_ops", "siglen", 1.0, 2024.0),
    ("gist_hstore_ops", "siglen", 1.0, 2024.0),
    ("gist_ltree_ops", "siglen", 4.0, 2024.0),
    ("gist__ltree_ops", "siglen", 1.0, 2024.0),
    ("gist_trgm_ops", "siglen", 1.0, 2024.0),
    ("date_minmax_multi_ops", "values_per_range", 8.0, 256.0),
    ("float4_minmax_multi_ops", "values_per_range", 8.0, 256.0),
    ("float8_minmax_multi_ops", "values_per_range", 8.0, 256.0),
    ("int2_minmax_multi_ops", "values_per_range", 8.0, 256.0),
    ("int4_minmax_multi_ops", "values_per_range", 8.0, 256.0),
    ("int8_minmax_multi_ops", "values_per_range", 8.0, 256.0),
    ("numeric_minmax_multi_ops", "values_per_range", 8.0, 256.0),
    ("timestamp_minmax_multi_ops", "values_per_range", 8.0, 256.0),
    ("timestamptz_minmax_multi_ops", "values_per_range", 8.0, 256.0),
    ("uuid_minmax_multi_ops", "values_per_range", 8.0, 256.0),
    ("int4_bloom_ops", "n_distinct_per_range", -1.0, 2_147_483_647.0),
    ("int4_bloom_ops", "false_positive_rate", 0.0001, 0.25),
    ("int8_bloom_ops", "n_distinct_per_range", -1.0, 2_147_483_647.0),
    ("int8_bloom_ops", "false_positive_rate", 0.0001, 0.25),
    ("text_bloom_ops", "n_distinct_per_range", -1.0, 2_147_483_647.0),
    ("text_bloom_ops", "false_positive_rate", 0.0001, 0.25),
    ("uuid_bloom_ops", "n_distinct_per_range", -1.0, 2_147_483_647.0),
    ("uuid_bloom_ops", "false_positive_rate", 0.0001, 0.25),
];

/// 22023 for parameters that a class does not have, and values that they cannot have.
pub(crate) fn check(class: &str, options: &[(String, String)]) -> SqlResult<()> {
    let refused = |message: String| Err(SqlError::new(SqlState::InvalidParameterValue, message));
    let known: Vec<_> = OPTIONS.iter().filter(|(of, ..)| *of == class).collect();
    if known.is_empty() {
        return refused(format!("operator class {class} has no options"));
    }
    for (name, value) in options {
        let Some((_, _, least, greatest)) = known.iter().find(|(_, option, ..)| option == name) else {
            return refused(format!("unrecognized parameter \"{name}\""));
        };
        match value.parse::<f64>() {
            Ok(number) if (*least..=*greatest).contains(&number) => {}
            Ok(_) => {
                let error = refused(format!("value {value} out of bounds for option \"{name}\""));
                let detail = format!("Valid values are between \"{least}\" and \"{greatest}\".");
                return error.map_err(|error| error.with_detail(detail));
            }
            Err(_) => return refused(format!("invalid value for integer option \"{name}\": {value}")),
        }
    }
    Ok(())
}
