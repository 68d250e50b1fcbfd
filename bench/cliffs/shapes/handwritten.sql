-- Statements that applications send as raw SQL, beside their mapper.

-- shape: today
SELECT id FROM orders WHERE created >= current_date;
-- shape: last_days
SELECT count(*) FROM orders WHERE created >= current_date - $days_ago;
-- shape: last_hour
SELECT count(*) FROM orders WHERE status = 'done' AND created > now() - interval '1 hour';
-- shape: truncated_bounds
SELECT sum(total) FROM orders
WHERE created >= date_trunc('day', $moment::timestamptz) AND created < date_trunc('day', $moment::timestamptz) + interval '1 day';
-- shape: epoch_bounds
SELECT id FROM orders WHERE created BETWEEN to_timestamp($epoch::float8) AND to_timestamp($epoch::float8 + 36000);
-- shape: two_ranges
SELECT id FROM orders WHERE id BETWEEN $order AND $later_order OR total < 2;
-- shape: wide_and_narrow_range
SELECT id FROM orders WHERE id > 10 AND total BETWEEN $price AND $price::numeric + 2;
-- shape: starts_with
SELECT id FROM users WHERE starts_with(name, $name_prefix);
-- shape: autocomplete
SELECT code FROM orders WHERE code LIKE 'C0%' ORDER BY code LIMIT $page;
-- shape: keys_from_text
SELECT id FROM users WHERE id = ANY (string_to_array($user::text || ',' || $other_user::text, ',')::int[]);
-- shape: keys_in_given_order
SELECT o.code FROM unnest($orders::bigint[]) WITH ORDINALITY k (id, place) JOIN orders o USING (id) ORDER BY k.place;
-- shape: join_to_values
SELECT i.quantity FROM (VALUES ($order, 1), ($later_order, 2)) k (order_id, line) JOIN items i USING (order_id, line);
-- shape: join_on_or
SELECT u.id, o.id FROM users u JOIN orders o ON o.buyer_id = u.id OR o.seller_id = u.id WHERE u.email = $email;
-- shape: join_on_array
SELECT o.id FROM (SELECT array_agg(id) AS ids FROM users WHERE team_id = $team) members JOIN orders o ON o.seller_id = ANY (members.ids);
-- shape: join_on_range
SELECT near.id FROM orders o JOIN orders near ON near.created BETWEEN o.created - interval '3 hours' AND o.created + interval '3 hours'
WHERE o.id = $order;
-- shape: join_on_expression
SELECT u.id FROM (VALUES ($typed_email::text), ('User3@example.org')) given (email) JOIN users u ON lower(u.email) = lower(given.email);
-- shape: join_of_five
SELECT d.title, m.name FROM items i JOIN orders o ON o.id = i.order_id JOIN users u ON u.id = o.buyer_id
LEFT JOIN users m ON m.id = u.manager_id JOIN docs d ON d.owner_id = u.id WHERE i.product_id = $product;
-- shape: counts_by_hour
SELECT hour, (SELECT count(*) FROM orders WHERE created >= hour AND created < hour + interval '2 hours')
FROM generate_series($moment::timestamptz, $later_moment::timestamptz, interval '2 hours') hour;
-- shape: row_with_maximum
SELECT id FROM orders WHERE total = (SELECT max(total) FROM orders);
-- shape: neighbours
SELECT (SELECT max(id) FROM orders WHERE id < $order), (SELECT min(id) FROM orders WHERE id > $order);
-- shape: nearest_value
SELECT id FROM ((SELECT id, total FROM orders WHERE total >= $price ORDER BY total LIMIT 1)
    UNION ALL (SELECT id, total FROM orders WHERE total < $price ORDER BY total DESC LIMIT 1)) candidates
ORDER BY abs(total - $price), id LIMIT 1;
-- shape: deferred_join_page
SELECT o.* FROM orders o JOIN (SELECT id FROM orders ORDER BY created DESC LIMIT $page OFFSET $skip) page USING (id) ORDER BY o.created DESC;
-- shape: page_without_children
SELECT id FROM orders o WHERE NOT EXISTS (SELECT 1 FROM items i WHERE i.order_id = o.id) ORDER BY created DESC LIMIT $page;
-- shape: page_with_array
SELECT u.id, ARRAY(SELECT id FROM orders WHERE seller_id = u.id ORDER BY id) FROM users u ORDER BY u.email LIMIT $page;
-- shape: page_with_row_numbers
SELECT id, row_number() OVER (ORDER BY created) FROM orders ORDER BY created LIMIT $page;
-- shape: first_groups
SELECT buyer_id, count(*) FROM orders WHERE buyer_id >= $user GROUP BY buyer_id ORDER BY buyer_id LIMIT 5;
-- shape: first_distinct_on
SELECT DISTINCT ON (buyer_id) buyer_id, id FROM orders ORDER BY buyer_id, created LIMIT 5;
-- shape: window_of_one_partition
SELECT id, running FROM (SELECT id, buyer_id, sum(total) OVER (PARTITION BY buyer_id ORDER BY created) AS running FROM orders) sums
WHERE buyer_id = $user;
-- shape: cte_used_twice
WITH members AS (SELECT id FROM users WHERE team_id = $team)
SELECT id FROM orders WHERE buyer_id IN (SELECT id FROM members) EXCEPT SELECT id FROM orders WHERE seller_id IN (SELECT id FROM members);
-- shape: ancestors
WITH RECURSIVE chain AS (SELECT id, manager_id FROM users WHERE id = $user UNION SELECT u.id, u.manager_id FROM users u JOIN chain c ON u.id = c.manager_id)
SELECT id FROM chain;
-- shape: totals_of_subtree
WITH RECURSIVE tree AS (
    SELECT id, ARRAY[id] AS path FROM users WHERE id = $top_manager
    UNION ALL SELECT u.id, t.path || u.id FROM tree t JOIN users u ON u.manager_id = t.id WHERE u.id <> ALL (t.path))
SELECT t.path, (SELECT sum(total) FROM orders WHERE seller_id = t.id) FROM tree t;
-- shape: stable_function_bound
SELECT set_config('app.member', $user::text, true);
SELECT id FROM orders WHERE seller_id = current_member();
-- shape: select_into_in_function
SELECT first_order_after($moment);
-- shape: function_for_each_row
SELECT u.id, o.id FROM users u, orders_of(u.id) o WHERE u.team_id = $team;
-- shape: cursor_with_join
DECLARE newest CURSOR FOR SELECT o.id, u.email FROM orders o JOIN users u ON u.id = o.buyer_id ORDER BY o.id DESC;
FETCH 5 FROM newest;
FETCH 5 FROM newest;
-- shape: cursor_from_key
DECLARE rest NO SCROLL CURSOR FOR SELECT id FROM orders WHERE id > $order ORDER BY id;
MOVE 10 IN rest;
FETCH 10 FROM rest;
-- shape: read_own_write
UPDATE orders SET seller_id = $user WHERE id = $order;
SELECT id FROM orders WHERE seller_id = $user;
-- shape: update_by_or
UPDATE orders SET note = 'flagged' WHERE buyer_id = $user OR seller_id = $user;
-- shape: update_from_values
UPDATE items i SET quantity = v.quantity FROM (VALUES ($order, 1, 5), ($later_order, 2, 6)) v (order_id, line, quantity)
WHERE i.order_id = v.order_id AND i.line = v.line;
-- shape: update_from_aggregate
UPDATE orders o SET note = sums.quantity || ' pieces' FROM (SELECT order_id, sum(quantity) AS quantity FROM items WHERE order_id = ANY ($orders) GROUP BY order_id) sums
WHERE o.id = sums.order_id RETURNING o.id, o.note;
-- shape: copy_children
INSERT INTO items SELECT order_id + 1, line, product_id, quantity FROM items WHERE order_id = $order;
-- shape: next_number
INSERT INTO items SELECT $order, coalesce(max(line), 0) + 1, 1, 1 FROM items WHERE order_id = $order RETURNING line;
-- shape: merge_from_query
MERGE INTO users u USING (SELECT seller_id, count(*) AS sold FROM orders WHERE shipped = $day GROUP BY seller_id) s ON u.id = s.seller_id
WHEN MATCHED THEN UPDATE SET logins = u.logins + s.sold;
-- shape: merge_by_secondary_key
MERGE INTO orders o USING (VALUES ($code::varchar, true), ('C00000001', false)) s (code, cancelled) ON o.code = s.code
WHEN MATCHED AND s.cancelled THEN DELETE WHEN MATCHED THEN UPDATE SET note = 'checked';
-- shape: delete_parent_after_children
DELETE FROM orders WHERE buyer_id = $user;
DELETE FROM users WHERE id = $user;
-- shape: lateral_with_repeated_values
SELECT count(*), sum(u.id) FROM (SELECT g % 100 AS after FROM generate_series(1, 20000) g OFFSET 0) s,
    LATERAL (SELECT id FROM users WHERE id > s.after ORDER BY id LIMIT 1) u;
