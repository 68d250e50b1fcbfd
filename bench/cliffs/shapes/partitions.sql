-- Statements on a table that is partitioned by time.

-- shape: by_full_key
SELECT kind FROM events WHERE id = $event AND at = $event_at;
-- shape: by_id_alone
SELECT kind FROM events WHERE id = $event;
-- shape: of_user
SELECT id FROM events WHERE user_id = $user ORDER BY at DESC;
-- shape: time_window
SELECT kind, count(*) FROM events WHERE at >= $event_at AND at < $event_at::timestamptz + interval '1 day' GROUP BY kind;
-- shape: since_stable_bound
SELECT id FROM events WHERE at >= current_date - $days_ago;
-- shape: newest
SELECT id FROM events ORDER BY at DESC LIMIT $page;
-- shape: newest_of_kind
SELECT id FROM events WHERE kind = 'view' ORDER BY at DESC LIMIT $page;
-- shape: page_by_id
SELECT id FROM events WHERE id > $event ORDER BY id LIMIT $page;
-- shape: min_max
SELECT min(at), max(at), max(id) FROM events;
-- shape: newest_with_user
SELECT e.id, u.name FROM events e JOIN users u ON u.id = e.user_id ORDER BY e.at DESC LIMIT $page;
-- shape: join_from_users
SELECT u.id, e.id FROM users u JOIN events e ON e.user_id = u.id WHERE u.team_id = $team;
-- shape: last_of_each_user
SELECT u.id, e.id FROM users u LEFT JOIN LATERAL (SELECT id FROM events WHERE user_id = u.id ORDER BY at DESC LIMIT 1) e ON true
WHERE u.team_id = $team;
-- shape: union_view_of_user
SELECT kind, id FROM activity WHERE user_id = $user;
-- shape: union_view_newest
SELECT at FROM activity ORDER BY at DESC LIMIT $page;
-- shape: update_of_user
UPDATE events SET kind = 'hidden' WHERE user_id = $user;
-- shape: delete_oldest
DELETE FROM events WHERE (id, at) IN (SELECT id, at FROM events ORDER BY at LIMIT $page);
