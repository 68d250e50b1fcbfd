"""Values that their types do not have, and types that do not go together."""

from kind import Kind, cross

TYPES = """
create type mood as enum ('sad', 'glad')
create type pair as (a int, b text)
create domain positive as int not null check (value > 0)
"""

INPUT = r"""
select '` | x | 1x | 1 2 | --1 | + | 1.5 | 1e3 | 0x1f | 1_000 | NaN | 99999999999999999999`'::`int2 | int4 | int8
    | oid`
select '`32768 | -32769 | 2147483648 | -2147483649 | 4294967296`'::`int2 | int4 | oid`
select '` | x | . | 1.2.3 | 1e | e5 | 1e+ | 1,5 | - 1 | nan1 | infinit | 1e400 | -1e400 | 1e-400
    | 1e9999999999`'::`float4 | float8 | numeric`
select '`100 | 99.995 | -100 | Infinity | 1e2`'::`numeric(4,2) | numeric(2,0) | numeric(2,2) | numeric(1,-1)`
select '` | x | 2 | tru e | o | yess | nul | -1 | 1.0 | truefalse`'::bool
select '`x | $ | 1.2.3 | 1$2$ | 92233720368547758.08 | -92233720368547758.09`'::money
select '` | x | 2023-02-29 | 2024-02-30 | 2024-13-01 | 2024-00-10 | 2024-01-00 | 0000-01-01 | 2024-01 | 13/13/2024
    | 5874898-01-01 | 4714-11-23 BC | Foo 1 2024 | Jan Feb 2024 | 2024-01-01 25:00 | 2024-01-01 10:61
    | 2024-01-01 10:00:62 | 2024-01-01 10:00 +16 | 2024-01-01 10:00 Mars/Base | 2024-01-01 13:00 pm | 20241301
    | 2024-01-01 10:00 11:00 | today tomorrow | J-1 | 2024.367 | 10:00`'::`date | timestamp | timestamptz`
select '` | x | 25:00 | 24:00:01 | 10:60 | 10:00:61 | 10 | -10:00 | 13:00 am | 10:00+16 | 10:00+01:60 | 10:00 XYZ
    | 2024-01-01 | 10:00 Europe/Paris | 10:00:00:00 | infinity`'::`time | timetz`
select '` | x | day | 1 fortnight | 1 day 1 day | 1:61 | 1:2:61 | 1-12 | P | P1X | PT1Y | P1Y2 | 2147483648 days
    | ago | 178956971 years | 2147483648 months | 9999999999999 hours | 1 2 3 | 1..5 days | @`'::`interval
    | interval day to second`
select '` | x | a0eebc99 | a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a1 | a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a111
    | g0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11 | {a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11
    | a0eebc99--9c0b-4ef8-bb6d-6bb9bd380a11`'::uuid
select '`\x1 | \xzz | \x1 2 | \ | \9 | \40 | \400 | a\b`'::bytea
select '`2 | 1x | xg | b2 | 1 0`'::`bit(3) | varbit`
select '` | x | { | } | [ | [1, | [1,] | [,1] | [1 2] | {"a"} | {"a":} | {"a":1,} | {a:1} | {1:1} | "a | "\x"
    | "\u12" | 01 | 1. | .5 | +1 | 1e | tru | True | NaN | 1 2 | {} {} | [1} | "\u0000" | "\ud800" | "\udc00\ud800"
    | 1e1000000`'::`json | jsonb`
select '` | $. | $[ | $[1 | $.a b | $ ? ( | $ ? (@ >) | @ | last | $[1 to] | 1 + | strict | $.a.size( | $.nothing()
    | $ ? (@ like_regex "(") | $ ? (@ like_regex "a" flag "z") | "a | 1a`'::jsonpath
select '` | x | 1.2.3.4.5 | 256.1.1.1 | 1.2.3.4/33 | 1.2.3.4/ | 1.2.3.4/-1 | 1..2.3 | ::1::2 | ::1/129 | g::1
    | 1.2.3.4/8 | 1:2:3:4:5:6:7:8:9`'::`inet | cidr`
select '` | x | 08:00:2b:01:02 | 08:00:2b:01:02:zz | 08:00:2b:01:02:03:04 | 08:00-2b:01:02:03
    | 108:00:2b:01:02:03`'::`macaddr | macaddr8`
select '` | 1 | { | {1 | 1} | {1,} | {,1} | {1}} | {{1},2} | {{1},{2,3}} | {1,{2}} | {"1} | {"1"2} | {1} x
    | [1:2]={1} | [2:1]={1} | [1:1]{1} | [a]={1} | {{{{{{{1}}}}}}} | {x}`'::`int[] | text[] | mood[]`
select '` | 1 | [ | [1 | [1, | [1,2 | 1,2] | [1,2,3] | [2,1] | [a,b] | [1,2] x | emptyy | [1;2]
    | {[1,2]}`'::`int4range | numrange | daterange`
select '` | [1,2] | { | {[1,2] | {[1,2],} | {[2,1]} | {1} | {[1,2] [3,4]} | {} x`'::`int4multirange | tsmultirange`
select '` | x | ( | (1) | (1,2 | (1,x) | (1,2,3) | ((1,2),(3)) | (1e400,1)`'::`point | box | lseg | line | path
    | polygon | circle`
select `'<(1,2),-1>'::circle | '{0,0,1}'::line | '[(1,1),(1,1)]'::line | '[2147483647,2147483647]'::int4range`
select '` | 1 | ( | (1 | (1) | (1,a,b) | (x,a) | (1,a) x | (1,"a)`'::pair
select '` | Sad | happy | 1`'::mood
select `0 | -1 | null | '0' | 0.4`::positive
select '`a & | & a | a b | (a | a) | ! | a <-> | a <x> b | a <99999> b | a:Z | ''a`'::tsquery
select '`a: | a:0 | a:x | a:1Z | ''a | '''' | a:1,`'::tsvector
select '`<a> | <a></b> | <a b=1/> | &x; | </a> | <a b="1" b="2"/>`'::xml
select '` | x | 1/ | /1 | (1) | (1,65536) | 2:1: | 1/100000000`'::`pg_lsn | tid | pg_snapshot`
select '`nothing | no.thing | a.b.c.d | "a | a b | `'::`regclass | regtype | regproc | regprocedure | regnamespace
    | regrole | regconfig`
select null::`varchar(0) | varchar(-1) | varchar(10485761) | varchar(1,2) | char(0) | bit(0) | varbit(0) | numeric(0)
    | numeric(1001) | numeric(5,1001) | numeric(1,2,3) | numeric(a) | float(0) | float(54) | int4(1) | text(5)
    | bool(1) | date(1) | uuid(1) | timestamp(-1) | timestamptz(1,2) | interval(-1) | interval day to year
    | interval month(2) | mood(1) | nothing | nothing[] | no.thing | public.nothing | serial | void[] | a.b.c.d`
"""

COLUMNS = "i | l | n | f | t | b | d | ts | tm | iv | u | y | j | jb | a | ta | r | ip | p | m | c | bits | cash"
COLUMN_TYPES = """int | bigint | numeric | float8 | bool | date | timestamptz | time | interval | uuid | bytea | json
    | jsonb | int[] | int4range | inet | point | mood | pair | varbit | money"""
EVERY_TYPE = TYPES + """
create table every (i int, l bigint, n numeric, f float8, t text, b bool, d date, ts timestamptz, tm time, iv interval,
    u uuid, y bytea, j json, jb jsonb, a int[], ta text[], r int4range, ip inet, p point, m mood, c pair, bits varbit,
    cash money)
"""
TABLES = {"X": COLUMNS, "Y": COLUMNS, "TYPE": COLUMN_TYPES}

CONVERSIONS = """
select `X`::`TYPE` from every
update every set `X` = `Y`
insert into every (`X`) select `Y` from every
alter table every alter `X` type `TYPE`
"""

OPERATORS = """
select `X` `+ | - | * | / | % | ^ | = | < | || | & | @> | && | -> | ~ | like | << | is distinct from` `Y` from every
"""

COMMON_TYPES = """
select `X` from every `union | intersect all` select `Y` from every
select case when b then `X` else `Y` end from every
select `coalesce | greatest | nullif`(`X`, `Y`) from every
select array[`X`, `Y`] from every
select `X` in (select `Y` from every) from every
select `X` = any (`Y`) from every
select `X` between `Y` and `Y` from every
"""

DEMANDED_TYPES = """
select `- | ~ | @ | not | |/` `X` from every
select `X` `is true | and true | collate "C" | at time zone 'UTC' | similar to 'a' | is normalized` from every
select (`X`)`[1] | .x | [1:2]` from every
select a[`X`] from every
select 1 from every `where | group by i, b having | join (select 1) s on` `X`
select case when `X` then 1 end from every
select 1 limit (select `X` from every)
select `sum | avg | max | bool_and | bit_or | stddev | abs | length | upper | unnest | sqrt
    | cardinality`(`X`) from every
select `distinct j | distinct p | count(distinct j) | array_agg(i order by p)
    | rank() over (partition by j)` from every
select 1 from every `order by | group by` `j | p | array[j] | row(p)`
select sum(i) over (order by `X` range `1 | interval '1 day'` preceding) from every
"""

KINDS = [
    Kind("input", "Texts that are no values of their types, and types that do not exist.", cross(INPUT), TYPES),
    Kind(
        "conversions", "Casts and assignments that do not exist.", cross(CONVERSIONS, **TABLES), EVERY_TYPE, at_most=500
    ),
    Kind("operators", "Operators between types that have none.", cross(OPERATORS, **TABLES), EVERY_TYPE, at_most=550),
    Kind(
        "common_types",
        "Values that need a common type and have none.",
        cross(COMMON_TYPES, **TABLES),
        EVERY_TYPE,
        at_most=450,
    ),
    Kind(
        "demanded_types",
        "Values of another type than their place demands.",
        cross(DEMANDED_TYPES, **TABLES),
        EVERY_TYPE,
        at_most=550,
    ),
]
