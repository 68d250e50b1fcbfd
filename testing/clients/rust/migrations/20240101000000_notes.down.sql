drop function count_words;
drop table notes;
