-- Statements in the manner of SQLAlchemy: typed parameters, anonymous subqueries, and its loading strategies.

-- shape: get
SELECT users.id AS users_id, users.email AS users_email FROM users WHERE users.id = $user::INTEGER;
-- shape: key_of_wider_type
SELECT users.id FROM users WHERE users.id = $user::BIGINT;
-- shape: lazy_load
SELECT orders.id, orders.total FROM orders WHERE $user::INTEGER = orders.buyer_id ORDER BY orders.created;
-- shape: startswith
SELECT users.id FROM users WHERE (users.name LIKE $name_prefix::VARCHAR || '%');
-- shape: startswith_autoescape
SELECT users.id FROM users WHERE (users.name LIKE $name_prefix::VARCHAR || '%' ESCAPE '/');
-- shape: naive_datetime_bounds
SELECT orders.id FROM orders
WHERE orders.created >= $day::TIMESTAMP WITHOUT TIME ZONE AND orders.created < $next_day::TIMESTAMP WITHOUT TIME ZONE;
-- shape: date_bounds
SELECT orders.id FROM orders WHERE orders.created >= $day::DATE AND orders.created < $next_day::DATE;
-- shape: datetime_bounds_on_date
SELECT orders.id FROM orders
WHERE orders.shipped > $moment::TIMESTAMP WITH TIME ZONE AND orders.shipped <= $moment::TIMESTAMP WITH TIME ZONE + interval '1 day';
-- shape: integer_bounds_on_numeric
SELECT orders.id FROM orders WHERE orders.total BETWEEN $amount::INTEGER AND $amount::INTEGER + 3;
-- shape: tuple_in
SELECT items.quantity FROM items WHERE (items.order_id, items.line) IN (($order, 1), ($order, 2), ($later_order, 1));
-- shape: empty_in_or_key
SELECT users.id FROM users WHERE users.team_id IN (NULL) AND (1 != 1) OR users.id = $user::INTEGER;
-- shape: joinedload_page
SELECT anon_1.users_id, orders_1.id FROM (SELECT users.id AS users_id, users.name AS users_name FROM users ORDER BY users.id LIMIT $page) AS anon_1
LEFT OUTER JOIN orders AS orders_1 ON anon_1.users_id = orders_1.buyer_id ORDER BY anon_1.users_id, orders_1.id;
-- shape: joinedload_nested
SELECT users.id, orders_1.id, items_1.line FROM users
LEFT OUTER JOIN (orders AS orders_1 JOIN items AS items_1 ON orders_1.id = items_1.order_id) ON users.id = orders_1.buyer_id
WHERE users.id = $user::INTEGER;
-- shape: subqueryload
SELECT orders.id, anon_1.users_id FROM (SELECT users.id AS users_id FROM users WHERE users.team_id = $team::INTEGER) AS anon_1
JOIN orders ON anon_1.users_id = orders.seller_id;
-- shape: selectinload_with_join
SELECT orders_1.id, items.line FROM orders AS orders_1 JOIN items ON orders_1.id = items.order_id
WHERE orders_1.id IN ($order::BIGINT, $later_order::BIGINT);
-- shape: relationship_any
SELECT users.id FROM users WHERE EXISTS (SELECT 1 FROM orders WHERE users.id = orders.buyer_id AND orders.code = $code::VARCHAR);
-- shape: relationship_has
SELECT orders.id FROM orders WHERE EXISTS (SELECT 1 FROM users WHERE users.id = orders.seller_id AND users.token = $token::UUID);
-- shape: not_any
SELECT users.id FROM users
WHERE users.team_id = $team::INTEGER AND NOT (EXISTS (SELECT 1 FROM orders WHERE users.id = orders.buyer_id AND orders.status = 'open'));
-- shape: column_property_count
SELECT users.id, (SELECT count(orders.id) AS count_1 FROM orders WHERE orders.seller_id = users.id) AS anon_1
FROM users WHERE users.id >= $user::INTEGER ORDER BY users.id LIMIT $page;
-- shape: query_count
SELECT count(*) AS count_1 FROM (SELECT orders.id AS orders_id, orders.code AS orders_code FROM orders WHERE orders.seller_id = $user::INTEGER) AS anon_1;
-- shape: query_exists
SELECT EXISTS (SELECT 1 FROM orders WHERE orders.created < $moment::TIMESTAMP WITH TIME ZONE) AS anon_1;
-- shape: filter_above_grouping
SELECT anon_1.spent FROM (SELECT orders.buyer_id AS buyer_id, sum(orders.total) AS spent FROM orders GROUP BY orders.buyer_id) AS anon_1
WHERE anon_1.buyer_id = $user::INTEGER;
-- shape: join_to_grouped_subquery
SELECT users.name, anon_1.bought FROM users
LEFT OUTER JOIN (SELECT orders.buyer_id AS buyer_id, count(*) AS bought FROM orders GROUP BY orders.buyer_id) AS anon_1 ON users.id = anon_1.buyer_id
WHERE users.id = $user::INTEGER;
-- shape: cte_filtered_outside
WITH finished AS (SELECT orders.id AS id, orders.seller_id AS seller_id FROM orders WHERE orders.status = 'done')
SELECT finished.id FROM finished WHERE finished.seller_id = $user::INTEGER;
-- shape: recursive_descendants
WITH RECURSIVE reports(id, depth) AS (
    SELECT users.id AS id, 0 AS depth FROM users WHERE users.id = $top_manager::INTEGER
    UNION ALL SELECT users_1.id, reports.depth + 1 FROM users AS users_1, reports WHERE users_1.manager_id = reports.id)
SELECT reports.id, reports.depth FROM reports;
-- shape: update_from
UPDATE orders SET note = users.name FROM users WHERE orders.buyer_id = users.id AND users.email = $email::VARCHAR RETURNING orders.id;
-- shape: delete_using
DELETE FROM items USING orders WHERE items.order_id = orders.id AND orders.code = $code::VARCHAR;
-- shape: stream_results
DECLARE c_1 CURSOR FOR SELECT orders.id, orders.code FROM orders ORDER BY orders.created;
FETCH FORWARD 10 FROM c_1;
CLOSE c_1;
