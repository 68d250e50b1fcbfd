\set ECHO queries
\pset null '(null)'
create table books (id int primary key, title text not null, owner name default current_user, pages int check (pages > 0));
create table loans (book int references books on delete cascade, reader text, since date not null, primary key (book, reader));
create index loans_since on loans (since desc) where reader <> 'nobody';
create view lent as select title, reader from books join loans on book = id;
comment on table books is 'What we have';
\copy books (id, title, pages) from stdin csv header
id,title,pages
1,"Moby, Dick",635
2,Emma,474
3,Ulysses,730
\.
insert into loans values (1, :'owner', '2024-02-01'), (2, 'bob', '2024-02-02') returning *;
select count(*) > 0 as lent, count(*) as number from loans \gset
\if :lent
\echo :number books are lent
\endif
select id, title from books order by id \gx
select title, reader from lent order by 1 \g (format=csv)
select reader, extract(month from since) as month, book from loans order by 1 \crosstabview
select format('create table copy_%s (n int)', n) from generate_series(1, 2) n \gexec
\echo :SQLSTATE :ROW_COUNT
\d books
\d loans
\d+ lent
\dt
\di
\dv+
\df nothing
\dn public
\du postgres
\l nothing
\set ON_ERROR_STOP 0
insert into books values (1, 'again');
\echo :SQLSTATE :LAST_ERROR_MESSAGE
select titel from books;
begin;
savepoint here;
select 1/0;
rollback to here;
table copy_1;
commit;
\timing off
\copy (select title from books order by 1) to stdout
select title from books order by pages;
