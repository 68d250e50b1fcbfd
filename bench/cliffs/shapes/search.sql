-- Searches in arrays, JSON and text, through GIN and expression indexes.

-- shape: array_contains
SELECT id FROM docs WHERE tags @> ARRAY[$tag]::text[];
-- shape: array_overlaps
SELECT id FROM docs WHERE tags && $tags::text[];
-- shape: json_contains
SELECT id FROM docs WHERE meta @> $meta::jsonb;
-- shape: json_has_key
SELECT id FROM docs WHERE meta ? 'pinned';
-- shape: json_has_any_key
SELECT id FROM docs WHERE meta ?| ARRAY['pinned', 'locked'];
-- shape: json_path_predicate
SELECT id FROM docs WHERE meta @@ $json_predicate::jsonpath;
-- shape: json_path_exists
SELECT id FROM docs WHERE meta @? $json_path::jsonpath;
-- shape: json_field
SELECT id FROM docs WHERE meta ->> 'ref' = $user::text;
-- shape: text_search
SELECT id FROM docs WHERE to_tsvector('simple', title) @@ plainto_tsquery('simple', 'quarterly budget');
-- shape: text_search_by_prefix
SELECT id FROM docs WHERE to_tsvector('simple', title) @@ to_tsquery('simple', 'quart:*');
-- shape: text_search_ranked
SELECT id FROM docs, websearch_to_tsquery('simple', 'budget or forecast') query WHERE to_tsvector('simple', title) @@ query
ORDER BY ts_rank(to_tsvector('simple', title), query) DESC, id LIMIT 5;
-- shape: substring
SELECT id FROM docs WHERE title ILIKE '%Budget%';
-- shape: similarity
SELECT id FROM docs WHERE title % 'quartely budget' ORDER BY similarity(title, 'quartely budget') DESC, id LIMIT 5;
-- shape: or_of_gin_indexes
SELECT id FROM docs WHERE meta @> $meta::jsonb OR tags && $tags::text[];
-- shape: or_of_gin_and_btree
SELECT id FROM docs WHERE tags @> ARRAY[$tag]::text[] OR owner_id = $other_user;
-- shape: join_through_gin
SELECT u.id, d.id FROM users u JOIN docs d ON d.meta @> jsonb_build_object('ref', u.id) WHERE u.team_id = $team;
-- shape: related_by_tags
SELECT other.id FROM docs d JOIN docs other ON other.tags && d.tags AND other.id <> d.id WHERE d.id = $user;
-- shape: update_through_gin
UPDATE docs SET meta = meta || '{"seen": true}' WHERE tags @> ARRAY[$tag]::text[];
