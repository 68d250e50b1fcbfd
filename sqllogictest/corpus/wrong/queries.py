"""Mistakes in queries and in statements that change rows."""

from kind import Kind, cross

TABLES = """
create table t (id int primary key, a int, b text)
create table u (id int primary key, a int, c text)
"""

PLACES = """
select `E` from t group by b
select 1 from t `where | group by | having | group by b having | order by | limit | offset` (`E`) + 0 = 1
select 1 from t `group by | limit | offset | group by b order by | union select 1 order by` `E`
select 1 from t join u on `E` = 1
select distinct `on (b) b | b` from t order by `E`
select `sum( | count(*) filter (where 1 = | sum(1 order by | coalesce(1, | abs(` `E`) from t
select case when true then `E` end from t
select sum(1) over (`partition by | order by` `E`) from t
select sum(1) over (order by id `rows | range | groups` `E` preceding) from t
select percentile_disc(`E`) within group (order by id) from t
select * from `generate_series(1, | t tablesample system ( | (values (1), (1 +` `E`)
values (`E`), (1)
insert into t values (1, `E`)`, (2, 2) | `
insert into t values (1) on conflict (id) do update set a = `E`
insert into t values (1) on conflict (id) do update set a = 1 where `E` = 1
update t set `a = | a = 1 where 1 = | a = 1 returning` `E`
delete from t `where 1 = | returning` `E`
merge into t using (select 1 k) s on `E` = k when matched then delete
merge into t using (select 1 k) s on id = k when `matched and 1 = | not matched and 1 =` `E` then do nothing
merge into t using (select 1 k) s on id = k when matched then update set a = `E`
create table n (id int, a int `default ( | check (1 =` `E`))
create table n (id int, a int generated always as (`E`) stored)
create table n (id int) partition by range ((`E`))
create table n partition of ranged for values from (`E`) to (100)
create index on t ((`E`))
create index on t (a) where `E` = 1
alter table t alter a `set default | type bigint using` `E`
create domain n as int `default ( | check (1 =` `E`)
create policy n on t `using | with check` (`E` = 1)
create function n(x int default `E`) returns int language sql as 'select 1'
create trigger n before update on t for each row when (`E` = 1) execute function fired()
create rule n as on update to t where `E` = 1 do instead nothing
call run(`E`)
execute plan(`E`)
"""
MISPLACED = """count(*) | sum(id) | rank() over () | generate_series(1, 2) | (select 1) | (select 1, 2) | default
    | $1 | id | nothing | x.id | grouping(id) | random()::int"""
PLACES_BEFORE = """
create table ranged (id int) partition by range (id)
create function fired() returns trigger language plpgsql as 'begin return new; end'
create procedure run(x int) language sql as 'select 1'
prepare plan (int) as select $1
"""

QUERIES = """
select `nothing | t.nothing | x.a | id | a | x.* | public.x.a | no.t.a | a.b.c.d.e | (t).nothing | "A" | t.c
    | ctid` from t `, u | join u on true | z, u | left join u using (a)`
select 1 from t, u `where 1 = | group by | order by` `nothing | t.nothing | x.a | id | u.b`
select * from `nothing | no.t | public.nothing | "T" | a.b.c | a.b.c.d | t_pkey | t, t | t x, u x | t join t on true
    | t (a) | t x (a, b, c, d) | (select 1) s (a, b) | t, (select t.a) s | nothing()
    | abs(1) f (a, b) | abs(1) f (a int) | json_to_record('{}') | json_to_record('{}') r (a int, a int)
    | json_each('{}') e (k text, v json) | t right join lateral (select t.a) s on true
    | t full join lateral (select t.a) s on true | t join u using (b) | t join u using (c) | t join u using (a, a)
    | t natural join u on true | t cross join u on true | t join u | t join u on true join t x using (a)
    | t, u join u x on t.a = x.a | (t join u on true) j where t.a = 1 | t join u using (id) as t
    | t join (select 'a'::text id) s using (id) | t full join u on t.a < u.a | t tablesample nothing (1)
    | t tablesample system (101) | t tablesample system (null) | t tablesample system (1, 2)
    | t tablesample bernoulli (1) repeatable (null) | unnest(array[1], array[2]) x (a int)
    | json_to_record('{}') with ordinality r (a int) | rows from (abs(1), abs(2)) x (a int)`
select a from t `order by | group by` `0 | 2 | -1 | 1.5 | 'a' | null | true`
select `id a, b a from t order by a | id x, b x from t group by x | a from t order by a using =
    | a from t order by a using @@@ | distinct on (a) a from t order by b | * | a from t order by a nulls
    | a from t order by a collate "C" | b collate "nothing" from t | b collate "C" = b collate "POSIX" from t
    | a into t from u | a into n from t union select 1 into m`
select `a | * | t | a + 1 | (select t.a) | sum(a) + a | rank() over (order by a) | grouping(a)` from t `group by b
    | group by a + id | group by rollup (b) | group by () | having true | group by grouping sets ((id), (b))
    | order by count(*)`
select a from t `limit -1 | offset -1 | limit 'x' | limit 1, 2 | limit 1 limit 2 | offset 1 offset 2
    | fetch first -1 rows only | fetch first 1 row with ties | order by a fetch first null rows with ties
    | limit 1e30 | limit 1 fetch first row only`
select `distinct a from t | a from t group by a | count(*) from t | rank() over () from t | 1 from t having true
    | generate_series(1, a) from t | a from t union select 1 | * from t left join u on true
    | * from (select distinct a from t) s` for `update | share | no key update | key share`
select * from t, abs(1) f, (u join u z using (id)) j for update of `x | public.t | f | j`
select a from t `union | except | intersect | union all` `select | select a, c from u | select 'x'
    | select 1 order by b | select 1 order by a + 1 | select 1 order by t.a | values (1, 2)`
select `1 | (1, 2) | row(1, 2, 3)` `= | in | < any | <> all` (`select | select 1, 2 | select 1
    | select true, 'a'::text`)
select `(select generate_series(1, 2)) | array(select 1, 2) | (1, 2) = (1, 2, 3) | (1, 2) < (1, 'a'::text)
    | row() = row() | (1, 2) in ((1, 2), (1, 2, 3)) | (1, 2) + (1, 2) | (1, 2) overlaps (1, 2, 3) | (row(1)).f2
    | (1).* | 1 = any (1) | 1 + any (array[1])`
values `(1), (1, 2) | (1), ('a') | (1), (true) | () | (1) order by 2 | (1) for update`
select sum(a) over (`order by a | order by a, id | ` `rows | range | groups` `unbounded following | 1 following
    | -1 preceding | null preceding | 'x' preceding | between current row and 1 preceding
    | between 1 following and current row | between current row and unbounded preceding`) from t
select sum(a) over `x | (x) | (w partition by a) | (w order by a)
    | (f)` from t window w as (order by id), f as (rows 1 preceding)
select `sum(distinct a) over () | sum(a order by a) over () | abs(a) over () | rank() filter (where true) over ()
    | mode() over () | abs(a) filter (where true) | sum(a) within group (order by a)
    | mode() within group (order by a) over () | rank(1, 2) within group (order by a)
    | percentile_cont(0.5) within group (order by b) | array_agg(distinct a order by b) | sum(rank() over ())
    | count(*) filter (where a) | rank(distinct 1) within group (order by a) | 1 window w as (), w as ()` from t
with `w as (select 1), w as (select 2) | w (a, b) as (select 1) | w as (select * from w)
    | w as (select * from v), v as (select 1) | w as (delete from t)
    | w as (with v as (delete from t returning a) select * from v) | w as (select 1 into n)
    | recursive w as (delete from t using w returning 1) | recursive w as (select * from v), v as (select * from w)
    | w (n) as (select 1) cycle n set c using p | w as (merge into t using u on true when matched then delete)`
    select * from w
with recursive w (n) as (select 1 `union | union all | except | intersect` select `n from w, w x (m)
    | sum(n)::int from w | n from t left join w on true | (select n from w) | n + 0.5 from w | n from w order by 1
    | n from w limit 1 | n, n from w | n from w for update | n from w offset 1`) select * from w limit 1
with recursive w (n) as (select 1 union all select n from w) `search depth first by x set s
    | search breadth first by n set n | search depth first by n, n set s | cycle x set c using p
    | cycle n set n using p | cycle n set c using c | cycle n, n set c using p
    | cycle n set c to 1 default true using p | search depth first by n set s cycle n set s using p` select * from w
    limit 1
"""

CONSTRAINED = """
create table parent (id int primary key, code text unique)
create table child (id int primary key, parent int references parent, must int not null default 0, small smallint
    check (small > 0), short varchar(3), price numeric(4,2), flags bit(2), list int[], serial int generated always
    as identity, twice int generated always as (id * 2) stored)
create table ranged (id int, a int) partition by range (id)
create table low partition of ranged for values from (0) to (10)
create view counted as select count(*)::int id, 1 a from t
create view computed as select id, a + 1 a from t
create view checked as select id, a from t where a > 0 with check option
create materialized view kept as select id, a from t
create sequence numbers
insert into parent values (1, 'a'), (2, 'b')
insert into child (id, parent) values (1, 1), (2, 1)
insert into t values (1, 1, 'a')
insert into u values (1, 1, 'a'), (2, 1, 'b')
insert into ranged values (1, 1)
"""
ASSIGNMENTS = """id = null | id = 2 | parent = 9 | must = null | small = 0 | small = 40000 | small = 'x'
    | small = true | short = 'long' | short = 1234 | price = 100 | price = 'x' | flags = b'1' | list = 1
    | list = '{x}' | list[1] = 'x' | small[1] = 1 | small.x = 1 | serial = 1 | twice = 1 | nothing = 1
    | child.small = 1 | ctid = null | must = 1 / 0 | must = 1, must = 2 | list[null] = 1 | (must, small) = (1, 2, 3)
    | (must, small) = (select 1) | (must) = (1) | must = (select id from parent) | list[1:2] = '{1}'"""
CHANGES = """
update child set `SET` where id = 1
insert into child (id) values (1) on conflict (id) do update set `SET`
merge into child using (select 1 k) s on id = k when matched then update set `SET`
with w as (update child set `SET` where id = 1 returning id) select * from w
insert into child (id, `parent | must | small | short | price | flags | list | serial | twice | nothing
    | id`) `values (3, | select 3, abs(` `null | -40000 | 'long' | now()`)
insert into `TARGET` `values (20, 0) | (id, a) select 20, 0 | (nothing) values (1) | values (1, 2, 3, 4)
    | (id, a) values (1)`
update `TARGET` set `id = 20, a = 0 | nothing = 1`
delete from `TARGET` `| where nothing | returning nothing | where current of nothing`
merge into `TARGET` x using u on x.id = u.a when matched then `delete | update set a = 0`
insert into t values (1) on conflict `(a) do nothing | (nothing) do nothing | (id, a) do nothing
    | ((id + 1)) do nothing | (id desc) do nothing | (id nulls first) do nothing | on constraint nothing do nothing
    | on constraint u_pkey do nothing | do update set a = 1 | (id) do update set a = a
    | (id) do update set a = excluded.nothing | (id) where nothing do nothing | (id) do nothing returning excluded.a
    | (id) do update set a = 1 where 1`
insert into t values (5), (5) `| on conflict (id) do update set a = 1`
merge into t using u on t.id = u.id `| when matched then insert values (1) | when not matched then delete
    | when not matched then update set a = 1 | when matched then delete when matched then delete
    | when matched then update set a = a | when not matched then insert values (t.id)
    | when not matched then insert values (1), (2)
    | when not matched then insert values (1) | when not matched then insert (id) values (1, 2)
    | when matched and 1 then delete`
`delete from parent | update parent set id = id + 10 | update parent set code = 'c'
    | insert into parent values (3, 'a') | truncate parent | update t set a = 1 from t | delete from t using t
    | update t x set a = t.a | update t set a = 1 from (select t.a) s | delete from t order by a
    | delete from t limit 1 | update t set a = 1 limit 1 | merge into t using t on true when matched then delete`
"""
TARGETS = "counted | computed | checked | kept | numbers | ranged | low | t_pkey | nothing | no.t"

KINDS = [
    Kind(
        "places",
        "Aggregates, window and set functions, subqueries, DEFAULT, parameters and columns where they are not allowed.",
        cross(PLACES, E=MISPLACED),
        TABLES + PLACES_BEFORE,
        at_most=600,
    ),
    Kind(
        "queries", "Wrong names, joins, groups, limits, locks, set operations, frames and WITH.", cross(QUERIES), TABLES
    ),
    Kind(
        "changes",
        "Rows that cannot be written, and relations that take none.",
        cross(CHANGES, SET=ASSIGNMENTS, TARGET=TARGETS),
        TABLES + CONSTRAINED,
    ),
]
