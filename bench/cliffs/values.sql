-- The values of the shapes' placeholders for $rows rows and the seed $seed: one row, with a column for each placeholder.
--
-- Keys lie near the middle of their table, so that a scan from one of them to either end reads about half of it.

WITH draw AS (
    SELECT ($seed::bigint * 2654435761 + 40503) % 1000003 AS n
), picked AS (
    SELECT n, $rows * 9 / 80 + n % ($rows / 40) AS member, ($rows * 9 / 80 + n / 7 % ($rows / 40)) * 4 AS purchase
    FROM draw
), dated AS (
    SELECT *, timestamptz '2025-01-01 00:00Z' - ($rows + 1 - purchase) * interval '1 hour' AS moment,
        timestamptz '2025-01-01 00:00Z' - ($rows / 2 + 1 - purchase / 2) * interval '1 hour' AS event_at
    FROM picked
)
SELECT 5 + n % 16 AS page,
    10 + n % 21 AS skip,
    member AS "user",
    member + 37 AS other_user,
    member / 15 * 15 + 1 AS top_manager,
    ARRAY[member, member + 3, member + 11, member + 40] AS users,
    (member + 4) / 5 AS team,
    'user' || member || '@example.org' AS email,
    'User' || member || '@Example.org' AS typed_email,
    ARRAY['user' || member || '@example.org', 'user' || member + 9 || '@example.org'] AS emails,
    md5(member::text)::uuid AS token,
    'name' || lpad(member::text, 8, '0') AS name,
    'name' || lpad((member / 10)::text, 7, '0') AS name_prefix,
    'name' || lpad((member / 10)::text, 7, '0') || '%' AS name_pattern,
    purchase AS "order",
    purchase + 12 AS later_order,
    ARRAY[purchase, purchase + 4, purchase + 9, purchase + 100] AS orders,
    ARRAY(SELECT purchase + 3 * step FROM generate_series(0, 99) step ORDER BY 1) AS many_orders,
    ARRAY(SELECT 7 * step + n % 7 FROM generate_series(1, 10000) step ORDER BY 1) AS long_list,
    $rows + 1 + n % 1000 AS new_id,
    'C' || lpad(purchase::text, 8, '0') AS code,
    'C' || lpad((purchase / 10)::text, 7, '0') || '%' AS code_pattern,
    '^C' || lpad((purchase / 10)::text, 7, '0') AS code_regex,
    purchase / 4 AS amount,
    purchase / 4 + 0.25 AS price,
    moment,
    moment + interval '12 hours' AS later_moment,
    moment::date AS day,
    moment::date + 1 AS next_day,
    extract(epoch FROM moment)::bigint || '.0' AS epoch,
    current_date - date '2024-12-31' AS days_ago,
    member / 2 AS product,
    member AS job,
    'key' || member AS job_key,
    'tag' || (member + 4) / 5 AS tag,
    ARRAY['tag' || (member + 4) / 5, 'tag' || (member + 24) / 5] AS tags,
    jsonb_build_object('ref', member) AS meta,
    '$.ref == ' || member AS json_predicate,
    '$.ref ? (@ == ' || member || ')' AS json_path,
    purchase / 2 AS event,
    event_at
FROM dated;
