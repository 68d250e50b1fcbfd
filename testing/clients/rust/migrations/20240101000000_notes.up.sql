create table notes (id bigserial primary key, text text not null, tags text[] not null default '{}', written timestamptz default now());
create function count_words(note text) returns int language plpgsql as $$
begin
    return array_length(regexp_split_to_array(trim(note), '\s+'), 1);
end $$;
