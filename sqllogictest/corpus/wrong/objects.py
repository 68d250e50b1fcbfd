"""Statements about objects that are missing, of another kind, there already, needed by others, or somebody else's."""

from kind import Kind, cross

OBJECTS = """
create schema other
create table tab (id int primary key, a int constraint positive check (a > 0), b text)
create index ind on tab (a)
create view vie as select id, a from tab
create materialized view mat as select id, a from tab
create sequence seq
create type com as (id int, a int)
create type enu as enum ('a', 'b')
create domain dom as int constraint positive check (value > 0)
create function fun(int) returns int language sql immutable as 'select 1'
create procedure pro(int) language sql as 'select 1'
create aggregate agg(int) (sfunc = int4pl, stype = int)
create function fired() returns trigger language plpgsql as 'begin return new; end'
create trigger tri before insert on tab for each row execute function fired()
create policy pol on tab using (true)
create rule rul as on delete to tab do also notify deleted
"""
TABLES = {
    "RELATION": "tab | ind | vie | mat | seq | com | nothing | no.thing",
    "RELATIONS": "table | index | view | materialized view | sequence",
    "TYPE": "tab | com | enu | dom | nothing | no.thing",
    "ROUTINE": "fun(int) | pro(int) | agg(int) | fun(text) | fun(nothing) | nothing | no.thing()",
    "ROUTINES": "function | procedure | aggregate | routine",
}

WRONG_KINDS = """
drop `RELATIONS` `| if exists` `RELATION`
alter `RELATIONS` `RELATION` `rename to tab | set schema nothing | owner to nobody`
comment on `RELATIONS` `RELATION` is 'a'
alter table `RELATION` `add c int | drop a | alter a type text | alter a set default 1 | alter a set not null
    | add check (a > 0) | add unique (a) | drop constraint nothing | rename a to id | rename nothing to c
    | enable row level security | disable trigger nothing | cluster on nothing | set (nothing = 1) | inherit tab
    | replica identity full | attach partition tab default | detach partition tab`
`truncate | refresh materialized view | analyze | reindex table | reindex index | cluster | table` `RELATION`
alter sequence `RELATION` restart
create index on `RELATION` (a)
create trigger n `before | instead of` insert on `RELATION` for each row execute function fired()
create policy n on `RELATION` using (true)
create rule n as on insert to `RELATION` do instead nothing
create table n (`like | a int references` `RELATION`)
create table n `() inherits (tab, | (like tab) inherits (` `RELATION`)
create table n partition of `RELATION` default
create table n of `RELATION`
create or replace view `RELATION` as select 1 x
create sequence n owned by `RELATION`.a
copy `RELATION` (nothing) `to stdout | from stdin`
grant `usage on sequence | insert on | select (nothing) on` `RELATION` to public
drop `trigger | policy | rule` nothing on `RELATION`
comment on column `RELATION`.nothing is 'a'
drop `type | domain` `TYPE`
alter type `TYPE` `add value 'a' | rename value 'x' to 'y' | add attribute a int | drop attribute nothing
    | rename to com | set schema nothing | owner to nobody`
alter domain `TYPE` `set not null | set default 'x' | add check (nothing) | drop constraint nothing | rename to com`
comment on `type | domain` `TYPE` is 'a'
drop `ROUTINES` `ROUTINE`
alter `ROUTINES` `ROUTINE` `rename to fun | set schema nothing | owner to nobody`
alter `function | procedure` `ROUTINE` `strict | rows 5`
comment on `ROUTINES` `ROUTINE` is 'a'
grant execute on `function | procedure` `ROUTINE` to public
"""

NAMES = """
create `table NAME () | view NAME as select 1 | materialized view NAME as select 1 | sequence NAME
    | type NAME as (a int) | type NAME as enum () | domain NAME as int | table NAME as select 1 | temp table NAME ()
    | type NAME as range (subtype = int)`
"""
TAKEN = ("tab", "ind", "vie", "seq", "com", "enu", "dom", "no.thing", "a.b.c", "a.b.c.d", "other.tab")
MISSING = """
drop `OTHERS` nothing
alter `OTHERS` nothing `rename to n | owner to postgres`
comment on `OTHERS` nothing is 'a'
grant all on `schema | database | language | type | domain | all tables in schema | tablespace` nothing to public
`grant all on tab to | revoke all on tab from | grant postgres to | drop owned by | reassign owned by postgres to
    | set role | set session authorization | create schema authorization | create role wrong_never in role
    | alter policy pol on tab to` nobody
grant `usage | execute | create | connect | nothing | select (a) | truncate` on `tab | sequence seq | schema other
    | function fun | type enu | language sql` to public
alter `trigger | policy | rule` nothing on tab rename to n
comment on `trigger | policy | rule | constraint` nothing on tab is 'a'
create `schema other | schema pg_own | role postgres | role public | role pg_own | role none | extension nothing
    | extension plpgsql | index ind on tab (a) | index tab on tab (a) | policy pol on tab
    | rule rul as on delete to tab do nothing | trigger tri after insert on tab execute function fired()
    | function fun(int) returns int return 1 | collation n from nothing | procedure fun(int) language sql as ''
    | aggregate agg(int) (sfunc = int4pl, stype = int)`
drop `schema public | schema pg_catalog | table pg_class | type int | function abs(int) | function abs
    | role postgres | role public | role current_user | index tab_pkey | function fired | type enu[]
    | operator + (int, int) | operator +++ (int, int) | cast (int as point) | cast (int as bigint) | language sql
    | language plpgsql | view pg_class`
alter schema other rename to `public | pg_own`
`execute | deallocate | close | fetch | move | fetch all from | show | reset` nothing
"""
OTHERS = """schema | role | extension | collation | statistics | language | text search configuration
    | text search dictionary | database | event trigger | server | publication"""

ACTIONS = """
`table | select count(*) from | delete from | truncate` `tab | vie | mat`
select `a from tab for update | a from tab for key share | nextval('seq') | setval('seq', 1) | currval('seq')
    | * from seq | fun(1) | 1 into n | lo_create(0) | * from other.n | * from pg_authid | pg_read_file('a')
    | pg_reload_conf()`
insert into `tab | vie` `values (1) | default values | select 1 | values (1) returning id
    | values (1) on conflict do nothing`
update `tab | vie` set a = `1 | a + 1 | 1 where id = 1 | 1 returning *`
merge into tab using (select 1 k) s on id = k when `matched then delete | matched then update set a = 1
    | not matched then insert values (k)`
with w as (`delete from tab | update tab set a = 1 | insert into tab values (1)` returning id) select * from w
explain analyze `delete from tab | update tab set a = 1 | insert into tab values (1) | create table n as select 1`
copy tab `from stdin | to stdout | (a) to stdout`
create `table n () | table n as select 1 | view n as select 1 | materialized view n as select 1 | sequence n
    | schema n | index on tab (b) | type n as (a int) | type n as enum () | type n as range (subtype = int)
    | domain n as int | function n() returns int return 1 | procedure n() language sql as ''
    | aggregate n(int) (sfunc = int4pl, stype = int) | role wrong_never | extension hstore | policy n on tab
    | rule n as on insert to tab do nothing | trigger n after insert on tab execute function fired()
    | collation n from "C" | statistics n on id, a from tab
    | operator +++ (function = int4pl, leftarg = int, rightarg = int) | text search configuration n (copy = simple)
    | temp table n (like tab) | temp table n () inherits (tab) | table other.n ()
    | or replace view vie as select id, a from tab | or replace function fun(int) returns int return 2`
alter table tab `add c int | drop b | alter b type varchar | alter a set default 1 | alter a drop default
    | alter a set not null | alter a drop not null | add check (a > 1) | add unique (a)
    | add foreign key (a) references tab | drop constraint positive | rename a to c | rename constraint positive to n
    | enable row level security | force row level security | disable trigger tri | disable rule rul | cluster on ind
    | set (fillfactor = 50) | replica identity full | alter a set statistics 1 | set unlogged
    | validate constraint positive | alter b set storage plain | alter id add generated always as identity`
alter `OBJECT` `rename to n | set schema other | owner to current_user`
drop `OBJECT` `| cascade`
comment on `OBJECT` is 'a'
`alter | comment on | drop` `trigger tri | policy pol | rule rul` on tab `rename to n | is 'a' | `
grant all on `tab | vie | sequence seq | function fun | procedure pro | schema other
    | all tables in schema public` to public
revoke all on `tab | vie | sequence seq | function fun | procedure pro | schema other` from public
alter `sequence seq restart | sequence seq owned by tab.a | type enu add value 'c' | type enu rename value 'a' to 'c'
    | type com add attribute c int | domain dom set not null | domain dom drop constraint positive
    | function fun stable | policy pol on tab using (false) | view vie alter a set default 1 | role postgres nologin
    | role postgres set work_mem = '1MB' | default privileges for role postgres grant select on tables to public`
`refresh materialized view mat | reindex table tab | reindex index ind | cluster tab using ind | call pro(1)
    | set log_statement = 'all' | grant postgres to pg_monitor | comment on column tab.a is 'a'`
"""
OWNED = """table tab | index ind | view vie | materialized view mat | sequence seq | type com | type enu | domain dom
    | function fun(int) | procedure pro(int) | aggregate agg(int) | schema other"""
STRANGER = """
revoke all on all routines in schema public from public
create role wrong_stranger
set role wrong_stranger
"""

KINDS = [
    Kind("kinds", "Objects that are missing or of another kind.", cross(WRONG_KINDS, **TABLES), OBJECTS),
    Kind(
        "names",
        "Names that are taken or mean nothing, and objects that others need.",
        [sql.replace("NAME", name) for sql in cross(NAMES) for name in TAKEN] + cross(MISSING, OTHERS=OTHERS),
        OBJECTS,
    ),
    Kind(
        "privileges",
        "What a role without privileges may not do.",
        cross(ACTIONS, OBJECT=OWNED),
        OBJECTS + STRANGER,
        "reset role\ndrop role wrong_stranger",
        codes=("42501",),
    ),
    Kind(
        "read_only",
        "What a read-only transaction may not do.",
        cross(ACTIONS, OBJECT=OWNED),
        OBJECTS + "set default_transaction_read_only = on",
        codes=("25006",),
    ),
]
