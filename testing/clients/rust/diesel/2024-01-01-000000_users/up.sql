create table users (id serial primary key, name varchar not null unique, karma bigint);
