//! The keywords of the grammar, for the parser and pg_get_keywords.

use catalog::Volatility;
use sql_error::SqlResult;
use types::{Datum, Oid, SqlType};

use crate::{SetFunction, SetRows};

/// Words with their category where they are reserved, and "!" where a label needs AS.
const WORDS: &str = "abort absolute access action add admin after aggregate all:R also alter always analyse:R analyze:R and:R \
    any:R array:R! as:R! asc:R asensitive assertion assignment asymmetric:R at atomic attach attribute \
    authorization:T backward before begin between:C bigint:C binary:T bit:C boolean:C both:R breadth by cache \
    call called cascade cascaded case:R cast:R catalog chain char:C! character:C! characteristics check:R \
    checkpoint class close cluster coalesce:C collate:R collation:T column:R columns comment comments commit \
    committed compression concurrently:T configuration conflict connection constraint:R constraints content \
    continue conversion copy cost create:R! cross:T csv cube current current_catalog:R current_date:R \
    current_role:R current_schema:T current_time:R current_timestamp:R current_user:R cursor cycle data database \
    day! deallocate dec:C decimal:C declare default:R defaults deferrable:R deferred definer delete delimiter \
    delimiters depends depth desc:R detach dictionary disable discard distinct:R do:R document domain double \
    drop each else:R enable encoding encrypted end:R enum escape event except:R! exclude excluding exclusive \
    execute exists:C explain expression extension external extract:C false:R family fetch:R! filter! finalize \
    first float:C following for:R! force foreign:R forward freeze:T from:R! full:T function functions generated \
    global grant:R! granted greatest:C group:R! grouping:C groups handler having:R! header hold hour! identity \
    if ilike:T immediate immutable implicit import in:R include including increment index indexes inherit \
    inherits initially:R inline inner:T inout:C input insensitive insert instead int:C integer:C intersect:R! \
    interval:C into:R! invoker is:T isnull:T! isolation join:T key label language large last lateral:R leading:R \
    leakproof least:C left:T level like:T limit:R! listen load local localtime:R localtimestamp:R location lock \
    locked logged mapping match matched materialized maxvalue merge method minute! minvalue mode month! move \
    name names national:C natural:T nchar:C new next nfc nfd nfkc nfkd no none:C normalize:C normalized not:R \
    nothing notify notnull:T! nowait null:R nullif:C nulls numeric:C object of off offset:R! oids old on:R! \
    only:R operator option options or:R order:R! ordinality others out:C outer:T over! overlaps:T! overlay:C \
    overriding owned owner parallel parameter parser partial partition passing password placing:R plans policy \
    position:C preceding precision:C! prepare prepared preserve primary:R prior privileges procedural procedure \
    procedures program publication quote range read real:C reassign recheck recursive ref references:R \
    referencing refresh reindex relative release rename repeatable replace replica reset restart restrict return \
    returning:R! returns revoke right:T role rollback rollup routine routines row:C rows rule savepoint schema \
    schemas scroll search second! security select:R sequence sequences serializable server session \
    session_user:R set setof:C sets share show similar:T simple skip smallint:C snapshot some:R sql stable \
    standalone start statement statistics stdin stdout storage stored strict strip subscription substring:C \
    support symmetric:R sysid system table:R tables tablesample:T tablespace temp template temporary text then:R \
    ties time:C timestamp:C to:R! trailing:R transaction transform treat:C trigger trim:C true:R truncate \
    trusted type types uescape unbounded uncommitted unencrypted union:R! unique:R unknown unlisten unlogged \
    until update user:R using:R vacuum valid validate validator value values:C varchar:C variadic:R varying! \
    verbose:T version view views volatile when:R where:R! whitespace window:R! with:R! within! without! work \
    wrapper write xml xmlattributes:C xmlconcat:C xmlelement:C xmlexists:C xmlforest:C xmlnamespaces:C \
    xmlparse:C xmlpi:C xmlroot:C xmlserialize:C xmltable:C year! yes zone";

/// Where a keyword may stand as a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum KeywordClass {
    /// Anywhere.
    Unreserved,
    /// Not as the name of a function or type.
    ColumnName,
    /// Only as the name of a function or type.
    FunctionName,
    /// Nowhere but behind AS.
    Reserved,
}

/// A word that the grammar knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Keyword {
    /// The word in lower case.
    pub word: &'static str,
    /// Where it may stand as a name.
    pub class: KeywordClass,
    /// It may name an output column without AS.
    pub bare_label: bool,
}

/// All words that the grammar knows.
pub fn keywords() -> impl Iterator<Item = Keyword> {
    WORDS.split_ascii_whitespace().map(|entry| {
        let (entry, bare_label) = entry.strip_suffix('!').map_or((entry, true), |entry| (entry, false));
        let (word, letter) = entry.split_once(':').unwrap_or((entry, "U"));
        let class = match letter {
            "C" => KeywordClass::ColumnName,
            "R" => KeywordClass::Reserved,
            "T" => KeywordClass::FunctionName,
            _ => KeywordClass::Unreserved,
        };
        Keyword { word, class, bare_label }
    })
}

fn describe(keyword: Keyword) -> Vec<Datum> {
    let (letter, meaning) = match keyword.class {
        KeywordClass::ColumnName => (b'C', "unreserved (cannot be function or type name)"),
        KeywordClass::Reserved => (b'R', "reserved"),
        KeywordClass::FunctionName => (b'T', "reserved (can be function or type name)"),
        KeywordClass::Unreserved => (b'U', "unreserved"),
    };
    let label = if keyword.bare_label { "can be bare label" } else { "requires AS" };
    vec![
        Datum::text(keyword.word),
        Datum::Char(letter),
        Datum::Bool(keyword.bare_label),
        Datum::text(meaning),
        Datum::text(label),
    ]
}

fn rows() -> SqlResult<SetRows> {
    Ok(Box::new(keywords().map(|keyword| Ok(describe(keyword)))))
}

fn columns() -> Vec<(String, SqlType)> {
    let column = |name: &str, oid| (name.to_owned(), SqlType::new(oid));
    vec![
        column("word", Oid::TEXT),
        column("catcode", Oid::CHAR),
        column("barelabel", Oid::BOOL),
        column("catdesc", Oid::TEXT),
        column("baredesc", Oid::TEXT),
    ]
}

/// pg_get_keywords
pub(crate) static KEYWORDS: &[SetFunction] = &[SetFunction {
    name: "pg_get_keywords",
    args: &[],
    variadic: None,
    result: Oid::RECORD,
    columns: |_| columns(),
    strict: true,
    volatility: Volatility::Stable,
    eval: |_, _| rows(),
}];
