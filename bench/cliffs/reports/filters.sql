-- Filter lists, and the queries that fill them.

-- shape: choices
SELECT DISTINCT status, note FROM orders ORDER BY 1, 2 LIMIT 1000;

-- shape: choices_by_search
SELECT name FROM users WHERE lower(name) LIKE '%123%' GROUP BY 1 ORDER BY 1 LIMIT 100;

-- shape: choices_from_arrays
SELECT tag, count(*) FROM docs, unnest(tags) tag GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT $page;

-- shape: profile_of_columns
SELECT count(DISTINCT code), count(DISTINCT seller_id), count(note), min(total), max(length(code)) FROM orders;

-- shape: long_list_on_key
SELECT sum(total) FROM orders WHERE id = ANY ($long_list);

-- shape: long_list_on_expression
SELECT count(*) FROM orders WHERE id + seller_id = ANY ($long_list);

-- shape: long_list_excluded
SELECT count(*) FROM orders WHERE seller_id <> ALL ($long_list);

-- shape: update_by_long_list
UPDATE users SET logins = 0 WHERE id + logins = ANY ($long_list) AND id % 100 = 0;

-- shape: delete_by_subquery
DELETE FROM jobs WHERE id % 100 = 0 AND id + attempts IN (SELECT seller_id FROM orders WHERE note = 'gift');

-- shape: null_safe_join
SELECT o.note, count(*), max(n) FROM orders o JOIN (SELECT note, count(*) AS n FROM orders GROUP BY 1) t ON o.note IS NOT DISTINCT FROM t.note GROUP BY 1;
