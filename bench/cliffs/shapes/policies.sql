-- Statements under row security. The policies of schema.sql are often all that narrows them.
-- shape: by_setting
SELECT set_config('role', 'sharddb_cliffs', true), set_config('app.member', $user::text, true), set_config('app.team', $team::text, true);
SELECT id FROM docs;
-- shape: by_sql_function
SELECT set_config('role', 'sharddb_cliffs', true), set_config('app.member', $user::text, true), set_config('app.team', $team::text, true);
SELECT id, email FROM users;
-- shape: either_of_two_policies
SELECT set_config('role', 'sharddb_cliffs', true), set_config('app.member', $user::text, true), set_config('app.team', $team::text, true);
SELECT id FROM orders;
-- shape: with_key
SELECT set_config('role', 'sharddb_cliffs', true), set_config('app.member', $user::text, true), set_config('app.team', $team::text, true);
SELECT title FROM docs WHERE id = $user;
-- shape: with_common_filter
SELECT set_config('role', 'sharddb_cliffs', true), set_config('app.member', $user::text, true), set_config('app.team', $team::text, true);
SELECT count(*) FROM orders WHERE status = 'done';
-- shape: with_leaky_filter
SELECT set_config('role', 'sharddb_cliffs', true), set_config('app.member', $user::text, true), set_config('app.team', $team::text, true);
SELECT id FROM docs WHERE title LIKE '%1%';
-- shape: page
SELECT set_config('role', 'sharddb_cliffs', true), set_config('app.member', $user::text, true), set_config('app.team', $team::text, true);
SELECT id FROM docs ORDER BY title LIMIT 3;
-- shape: through_parent
SELECT set_config('role', 'sharddb_cliffs', true), set_config('app.member', $user::text, true), set_config('app.team', $team::text, true);
SELECT o.id, i.line FROM orders o LEFT JOIN items i ON i.order_id = o.id;
-- shape: join
SELECT set_config('role', 'sharddb_cliffs', true), set_config('app.member', $user::text, true), set_config('app.team', $team::text, true);
SELECT u.name, d.title FROM users u JOIN docs d ON d.owner_id = u.id;
-- shape: update
SELECT set_config('role', 'sharddb_cliffs', true), set_config('app.member', $user::text, true), set_config('app.team', $team::text, true);
UPDATE orders SET note = 'mine';
-- shape: delete
SELECT set_config('role', 'sharddb_cliffs', true), set_config('app.member', $user::text, true), set_config('app.team', $team::text, true);
DELETE FROM docs;
