"""Slips of the pen: a right statement of every kind with a token left out or doubled, or cut short."""

import re

from kind import Kind, cross, lines

OBJECTS = """
create table t (id int primary key, a int, b text)
create table u (k int primary key, c text)
create table ranged (id int) partition by range (id)
create view v as select id, a from t
create sequence s
create type e as enum ('a')
create function fired() returns trigger language plpgsql as 'begin return new; end'
"""

RIGHT = """
select distinct on (a) a, b as x from t where a between 1 and 2 order by a desc nulls last limit 1 offset 2
select a, count(*) filter (where b is not null) from t group by rollup (a) having sum(id) > 1
select * from t left outer join u on id = k cross join lateral (select 1) as z for update of t skip locked
select sum(a) over (partition by b order by id rows between 1 preceding and current row) from t
select case a when 1 then 'x' else 'y' end, cast(a as numeric(5, 2)), array[1, 2] from t
select extract(year from now()), substring(b from 1 for 2), trim(both 'x' from b) from t
select 1 from t where a in (1, 2) and not exists (select 1) or b like 'x' escape '!'
with recursive w (n) as (values (1) except all select 2) select n from w fetch first 1 row only
insert into t (id, a) values (1, default) on conflict (id) do update set a = excluded.a returning id
update only t set a = 1, (id, b) = (2, 'x') from u where id = k
delete from t as x using u where x.id = k returning *
merge into t using u on id = k when matched and a > 0 then update set a = 1 when not matched then insert values (k)
create table if not exists n (a int not null default 1, b text references u on delete cascade, primary key (a))
create table n partition of ranged for values from (1) to (10)
create temp table n on commit drop as select 1 with no data
alter table t add column c int check (c > 0), alter column a set default 1, drop column b cascade
alter table t add constraint f foreign key (a) references u (k) deferrable initially deferred
alter table t rename column b to c
create unique index n on t using btree (a desc) include (b) where a > 0
create or replace view n (x) as select a from t with local check option
create materialized view n as select 1 with data
create sequence n as bigint increment by 2 start with 5 no cycle owned by t.a
alter sequence s restart with 5
create type n as (a int, b text)
alter type e add value if not exists 'b' after 'a'
create domain n as int default 1 constraint c check (value > 0)
create function n(a int, out b int) returns int language sql immutable as 'select 1'
create trigger n before insert or update of a on t for each row execute function fired()
create rule n as on insert to v do instead nothing
create policy n on t as restrictive for select to public using (a > 0)
create schema if not exists n authorization postgres
grant select, update (a) on table t to postgres with grant option
revoke grant option for all privileges on sequence s from public cascade
alter default privileges in schema public grant select on tables to public
comment on column t.a is 'x'
drop view if exists v, n restrict
truncate table t, u restart identity cascade
copy t (id, a) to stdout with (format csv, header true)
explain (costs off, format json) select 1
set local work_mem to '1MB'
set session characteristics as transaction isolation level read committed
notify channel, 'x'
"""

TOKENS = r"""
select `'a | "a | $$a | $x$a$y$ | /* a | "" | 1a | 1e | 1e+ | 0x1 | $1a | 1..2 | b'2' | x'g' | b'1 | e'a\' | e'\u12'
    | e'\ud800' | e'\xff' | e'\0' | u&'\12' | u&'\+110000' | u&'a' uescape '+' | u&'a' uescape 'ab' | u&"" | \ | {
    | 1 ! | 1 = 1 = 1 | 1 < 2 < 3 | 1 == 1 | 1 => 1 | a := 1 | 1 : 2 | ? | top 1 a from t | [a] from t | 1 'a' 'b'`
`select 1 from t | create table n (a int,` `WORD` `int) | `
create table `WORD` ()
"""
RESERVED = """user | order | group | table | select | check | column | default | limit | end | left | like
    | is | to | all | when"""


def slips(sql):
    tokens = list(re.finditer(r"'[^']*'|\w+|\S", sql))
    for token in tokens:
        before, after = sql[: token.start()], sql[token.end() :]
        yield f"{before.rstrip()} {after.lstrip()}".strip()
        yield f"{before}{token[0]} {token[0]}{after}"
        yield before.strip()


KINDS = [
    Kind("tokens", "Tokens that are none, and reserved words as names.", cross(TOKENS, WORD=RESERVED), OBJECTS),
    Kind("syntax", __doc__, [slip for sql in lines(RIGHT) for slip in slips(sql)], OBJECTS, at_most=1400),
]
