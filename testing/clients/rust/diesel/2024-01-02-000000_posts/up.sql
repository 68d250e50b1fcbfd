create table posts (id serial primary key, author int not null references users, title text not null, labels text[] not null);
