//! Functions of isn: comparisons of numbers of articles, and whether they were written with a right last digit.

use std::cmp::Ordering;

use types::{Oid, extended::Article};

use crate::{
    Function,
    compare::{answer, order, six},
    table::{function, operator},
    value::one,
};

/// Its types.
pub(super) static TYPES: &[(&str, Oid)] = &[
    ("ean13", Oid::EAN13),
    ("isbn", Oid::ISBN),
    ("isbn13", Oid::ISBN13),
    ("ismn", Oid::ISMN),
    ("ismn13", Oid::ISMN13),
    ("issn", Oid::ISSN),
    ("issn13", Oid::ISSN13),
    ("upc", Oid::UPC),
];

macro_rules! comparisons {
    ($($left:ident, $right:ident;)*) => { &[$(
        six!([Oid::$left, Oid::$right], order; "isneq", "isnne", "isnlt", "isnle", "isngt", "isnge"),
    )*] };
}

/// Every type compares with itself and with EAN13, and so do both forms of a number.
pub(super) static COMPARISONS: &[[Function; 6]] = comparisons! {
    EAN13, EAN13; EAN13, ISBN13; EAN13, ISMN13; EAN13, ISSN13; EAN13, ISBN; EAN13, ISMN; EAN13, ISSN; EAN13, UPC;
    ISBN13, ISBN13; ISBN13, ISBN; ISBN13, EAN13; ISBN, ISBN; ISBN, ISBN13; ISBN, EAN13;
    ISMN13, ISMN13; ISMN13, ISMN; ISMN13, EAN13; ISMN, ISMN; ISMN, ISMN13; ISMN, EAN13;
    ISSN13, ISSN13; ISSN13, ISSN; ISSN13, EAN13; ISSN, ISSN; ISSN, ISSN13; ISSN, EAN13;
    UPC, UPC; UPC, EAN13;
};

macro_rules! marks {
    ($($of:ident;)*) => { &[$(
        function("is_valid", &[Oid::$of], Oid::BOOL, |_, args| one(args, Article::is_valid)),
        function("make_valid", &[Oid::$of], Oid::$of, |_, args| one(args, Article::made_valid)),
    )*] };
}

/// What says or takes away that the last digit was wrong.
pub(super) static MARKS: &[Function] = marks! { EAN13; ISBN13; ISMN13; ISSN13; ISBN; ISMN; ISSN; UPC; };
