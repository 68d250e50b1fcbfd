alter table notes add column words int;
update notes set words = count_words(text);
create index notes_words on notes (words) include (text);
