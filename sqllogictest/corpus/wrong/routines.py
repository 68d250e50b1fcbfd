"""Mistakes in functions, procedures, aggregates, triggers, rules and policies, and in PL/pgSQL."""

from kind import Kind, cross

OBJECTS = """
create table t (id int primary key, a int)
insert into t values (1, 1), (2, 2)
create view v as select * from t
create function one(x int, y int default 1) returns int language sql as 'select 1'
create procedure run(inout x int) language sql as 'select 1'
create function fired() returns trigger language plpgsql as 'begin return new; end'
"""

DEFINITIONS = """
create `function | procedure` n(`a nothing | a int, a int | a int default 1, b int | variadic a int
    | variadic a int[], b int | out a int default 1 | a int default 'x' | a int default true | a setof int
    | a t.nothing%type | a nothing.a%type | out a anyelement | out a int, out a int | a trigger
    | a int, out b anyrange`) language `sql | plpgsql` as ''
create function n() returns `int | setof int | t | table (a int, b text) | trigger | anyelement | nothing
    | internal` language sql as '` | select true | select 1, 2, 3 | select nothing | selec 1 | delete from t
    | select $1`'
create `function n() returns int | procedure n()` `as 'select 1' | language sql | language nothing as ''
    | language sql as 'a', 'b' | language plpgsql return 1 | language sql as 'select 1' return 1
    | language sql language sql as 'select 1' | begin atomic create table x (); end | language internal as 'nothing'`
create `function n() returns int | procedure n()` language sql as 'select 1' `immutable stable
    | strict called on null input | cost 0 | rows 5 | cost 1 cost 2 | parallel nothing
    | security definer security invoker | set nothing = 1 | set work_mem = 'x' | support nothing`
create or replace `function one(x int, y int default 1) returns text
    | function one(z int, y int default 1) returns int | function one(x int, y int) returns int
    | procedure one(x int, y int) | function run(x int) returns int
    | function one(x int, y int default 1) returns setof int | function n(out a int) returns text
    | function n()` language sql as 'select 1'
`select | call | select * from` `one() | one(1, 2, 3) | one(z => 1) | one(1, x => 1) | one(y => 1) | one(true)
    | one('x') | one(1) | run(1) | run() | run('x') | run(1, 2) | fired()`
create aggregate n(int) (`stype = int | sfunc = int4pl | sfunc = nothing, stype = int | sfunc = int4pl, stype = text
    | sfunc = int4pl, stype = nothing | sfunc = int4eq, stype = int | sfunc = int4pl, stype = anyelement`)
create aggregate n(int) (sfunc = int4pl, stype = int, `initcond = 'x' | finalfunc = nothing | combinefunc = nothing
    | parallel = x | msfunc = int4pl | mstype = int | finalfunc_modify = x | hypothetical | sortop = +++
    | serialfunc = int4send`)
create operator +++ (`function = int4pl | leftarg = int, rightarg = int | function = nothing, rightarg = int
    | function = abs, leftarg = int | function = abs, rightarg = nothing
    | function = abs, rightarg = int, commutator = + | function = abs, rightarg = int, hashes
    | function = int4pl, leftarg = int, rightarg = int, negator = -`)
create cast `(int as int) with inout | (int as bigint) with inout | (nothing as int) with inout
    | (t as int) with function nothing(t) | (t as int) with function one(int, int)
    | (int as t) with function abs(int) | (anyelement as int) with inout`
create trigger n `before | after | instead of` `insert | truncate | update of nothing | update of a, a
    | insert or insert | select` on `t | v` for each `row | statement` execute function fired()
create trigger n `before insert | after delete | after update` on t `for each row when (old.a = new.a)
    | when (new.a = 1) | for each row when (new.a) | for each row when (a = 1) | referencing old table o
    | referencing new table n | referencing new row r | referencing old table x new table x` execute function fired()
create trigger n after insert on t execute function `nothing() | now() | one() | fired(a + 1) | no.thing()`
create rule n as on `select | insert | delete | update` to t do `instead select old.a, new.a | also select nothing
    | instead drop table t | also delete from t returning * | instead delete from t returning a
    | instead with w as (select new.a) select * from w`
create policy n on t `for select with check (true) | for insert using (true) | for delete with check (true)
    | for truncate | as nothing | using (a) | with check (a) | to nobody | using (new.a = 1)`
"""

DECLARATIONS = """x nothing | x int; x int | x int not null | x int := 'a' | x int not null := null
    | x t.nothing%type | x nothing%type | x nothing%rowtype | x | x int := | x int := nothing | x int collate "C"
    | x alias for nothing | x alias for $1 | x anyelement | x cursor for selec | x cursor (a) for select 1
    | x varchar(1) := 'ab' | x int default 1 / 0 | x constant | x int := 1, y int"""
STATEMENTS = """nothing := 1 | k := 2 | i := 'a' | i := | i := 1, 2 | i := nothing | i := 1 +  | i := 3000000000
    | i := id from t | i := (select id from t) | i[1] := 1 | i.a := 1 | w.nothing := 1 | r.a := 1 | i := r.a
    | i := w.nothing | w := 1 | l := 1 | l[null] := 1 | select 1 | select 1 into nothing | select 1 into k
    | select 1 into i into i | select id into strict i from t | select id into strict i from t where false
    | select 'a' into i | select a into i from t, (select 1 i) s where i = 1 | insert into t values (1)
    | insert into t values (3) returning id | update t set a = 1 returning id into i | delete from t into i
    | perform nothing | perform 1 / 0 | selec 1 | exit | continue | loop exit nothing; end loop
    | <<b>> begin continue b; end | <<a>> loop exit; end loop b | loop exit; end | if true then null; end
    | if true null; end if | if then null; end if | if 'a' then null; end if
    | if true then null; else if true then null; end if | while 'a' loop end loop | case 1 when 2 then null; end case
    | case when false then null; end case | case 1 end case | for j in 1 loop end loop
    | for j in 1..null loop end loop | for j in null..1 loop end loop | for j in 1..2 by 0 loop end loop
    | for j in 1..'a' loop end loop | for j in select 1 loop end loop | for r in reverse select 1 loop end loop
    | for i, r in 1..2 loop end loop | for r in execute null loop end loop | for r in delete from t loop end loop
    | foreach i in array 1 loop end loop | foreach i in array l loop end loop
    | foreach i slice 1 in array array[1] loop end loop | foreach l in array array[1] loop end loop
    | foreach l slice 2 in array array[1] loop end loop | foreach nothing in array l loop end loop | return 1
    | return next 1 | return query select 1 | raise | raise 'a' | raise 'a %' | raise 'a', 1 | raise nothing
    | raise division_by_zero | raise sqlstate '1' | raise sqlstate '22012' | raise 'a' using message = 'b'
    | raise using nothing = 1 | raise using errcode = 'nothing' | raise using message = null
    | raise using hint = 'a', hint = 'b' | raise notice 1 | assert false | assert null, 'a' | assert | execute null
    | execute 'selec' | execute 'select $1' | execute 'select 1 where false' into strict i | execute 'commit'
    | execute 'select 1 into n' | execute 'create table n ()' into i | execute 'select 1' using | open i
    | open c; open c | open c(1) | open c for select 1 | open p | open p for delete from t | fetch c into i
    | fetch p into i | close c | close p | move p | open c; fetch all from c into i | open c; fetch c
    | get diagnostics i = nothing | get diagnostics k = row_count | get stacked diagnostics i = message_text
    | get diagnostics i = message_text | get stacked diagnostics i = row_count
    | begin null; exception when nothing then null; end | begin null; exception when sqlstate 'x' then null; end
    | begin null; exception end | begin commit; exception when division_by_zero then null; end | savepoint a
    | start transaction | call run(1) | call run(k) | call one(1) | copy t to stdout | null null"""
BLOCKS = """
do $$ declare `DECLARATION`; begin end $$
create function n() returns void language plpgsql as $$ declare `DECLARATION`; begin end $$
do $$ declare `VARIABLES` begin `STATEMENT`; end $$
create procedure n() language plpgsql as $$ declare `VARIABLES` begin `STATEMENT`; end $$
create function n(`| out o int`) returns `int | setof int | void | trigger` language plpgsql as 'begin `return
    | return 1 | return next | return next 1 | return query select 1`; end'
do `'' | 'begin' | 'end' | 'begin end; end' | 'null;' | 'begin null end' | 'declare begin' | '<<a>> begin end b'
    | '#nothing begin end' | '#variable_conflict x begin end' | 'begin /* end' | language sql 'select 1'
    | language nothing '' | language plpgsql | 'begin end' 'begin end'`
"""
VARIABLES = "i int; k constant int := 1; l int[]; r record; w t; p refcursor; c cursor for select 1;"

KINDS = [
    Kind(
        "routines",
        "Wrong functions, calls, aggregates, operators, triggers, rules and policies.",
        cross(DEFINITIONS),
        OBJECTS,
    ),
    Kind(
        "plpgsql",
        "Mistakes in PL/pgSQL, found when it is read or when it runs.",
        cross(BLOCKS, DECLARATION=DECLARATIONS, STATEMENT=STATEMENTS, VARIABLES=VARIABLES),
        OBJECTS,
    ),
]
