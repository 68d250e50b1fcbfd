-- Statements in the manner of PostgREST: a source CTE folded into one JSON value, with embedded resources as LATERAL joins.

-- shape: row_by_key
WITH source AS (SELECT "users".* FROM "public"."users" WHERE "users"."id" = $user)
SELECT count(t) AS page_total, coalesce(json_agg(t) -> 0, 'null') AS body FROM (SELECT * FROM source) t;
-- shape: in_list
WITH source AS (SELECT "orders"."id", "orders"."code" FROM "public"."orders" WHERE "orders"."id" = ANY ($orders) ORDER BY "orders"."id")
SELECT count(t) AS page_total, coalesce(json_agg(t), '[]') AS body FROM (SELECT * FROM source) t;
-- shape: page
WITH source AS (SELECT "orders"."id", "orders"."total" FROM "public"."orders" ORDER BY "orders"."created" DESC LIMIT $page OFFSET $skip)
SELECT count(t) AS page_total, coalesce(json_agg(t), '[]') AS body FROM (SELECT * FROM source) t;
-- shape: page_with_exact_count
WITH source AS (SELECT "orders"."id" FROM "public"."orders" WHERE "orders"."seller_id" = $user ORDER BY "orders"."id" LIMIT 2),
    source_count AS (SELECT 1 FROM "public"."orders" WHERE "orders"."seller_id" = $user)
SELECT (SELECT count(*) FROM source_count) AS total, coalesce(json_agg(t), '[]') AS body FROM (SELECT * FROM source) t;
-- shape: or_filter
WITH source AS (SELECT "orders"."id" FROM "public"."orders" WHERE ("orders"."code" = $code OR "orders"."total" = $price) ORDER BY "orders"."id")
SELECT coalesce(json_agg(t), '[]') AS body FROM (SELECT * FROM source) t;
-- shape: embed_to_one
WITH source AS (
    SELECT "orders"."id", row_to_json("buyer".*)::jsonb AS "buyer" FROM "public"."orders"
    LEFT JOIN LATERAL (SELECT "users_1"."email" FROM "public"."users" AS "users_1" WHERE "users_1"."id" = "orders"."buyer_id") AS "buyer" ON TRUE
    ORDER BY "orders"."created" DESC LIMIT $page)
SELECT coalesce(json_agg(t), '[]') AS body FROM (SELECT * FROM source) t;
-- shape: embed_to_many
WITH source AS (
    SELECT "orders"."id", COALESCE("lines"."lines", '[]') AS "items" FROM "public"."orders"
    LEFT JOIN LATERAL (SELECT json_agg("found")::jsonb AS "lines" FROM (
        SELECT "items_1"."quantity" FROM "public"."items" AS "items_1" WHERE "items_1"."order_id" = "orders"."id" ORDER BY "items_1"."line"
    ) AS "found") AS "lines" ON TRUE
    ORDER BY "orders"."id" LIMIT $page)
SELECT coalesce(json_agg(t), '[]') AS body FROM (SELECT * FROM source) t;
-- shape: embed_inner
WITH source AS (
    SELECT "orders"."id", row_to_json("seller".*)::jsonb AS "seller" FROM "public"."orders"
    INNER JOIN LATERAL (SELECT "users_1"."name" FROM "public"."users" AS "users_1"
        WHERE "users_1"."email" = $email AND "users_1"."id" = "orders"."seller_id") AS "seller" ON TRUE
    ORDER BY "orders"."id")
SELECT coalesce(json_agg(t), '[]') AS body FROM (SELECT * FROM source) t;
-- shape: embed_count
WITH source AS (
    SELECT "users"."id", "sold"."count" FROM "public"."users"
    LEFT JOIN LATERAL (SELECT count(*) FROM "public"."orders" AS "orders_1" WHERE "orders_1"."seller_id" = "users"."id") AS "sold" ON TRUE
    WHERE "users"."id" > $user ORDER BY "users"."id" LIMIT $page)
SELECT coalesce(json_agg(t), '[]') AS body FROM (SELECT * FROM source) t;
-- shape: view_with_join
WITH source AS (SELECT "purchases"."id" FROM "public"."purchases" WHERE "purchases"."email" = $email ORDER BY "purchases"."id")
SELECT coalesce(json_agg(t), '[]') AS body FROM (SELECT * FROM source) t;
-- shape: view_page
WITH source AS (SELECT "purchases"."id", "purchases"."email" FROM "public"."purchases" ORDER BY "purchases"."created" DESC LIMIT $page)
SELECT coalesce(json_agg(t), '[]') AS body FROM (SELECT * FROM source) t;
-- shape: view_with_grouping
WITH source AS (SELECT "spending".* FROM "public"."spending" WHERE "spending"."buyer_id" = ANY ($users) ORDER BY "spending"."buyer_id")
SELECT coalesce(json_agg(t), '[]') AS body FROM (SELECT * FROM source) t;
-- shape: function_with_argument
WITH source AS (SELECT "call"."id" FROM "public"."orders_of"("buyer" := $user) AS "call" ORDER BY "call"."id")
SELECT coalesce(json_agg(t), '[]') AS body FROM (SELECT * FROM source) t;
-- shape: function_with_filter
WITH source AS (SELECT "call".* FROM "public"."all_orders"() AS "call")
SELECT coalesce(json_agg(t), '[]') AS body FROM (SELECT "source"."id" FROM source WHERE "source"."code" = $code) t;
-- shape: patch
WITH source AS (
    UPDATE "public"."orders" SET "note" = body."note"
    FROM (SELECT '{"note": "patched"}'::json AS data) payload, LATERAL (SELECT "note" FROM json_to_record(payload.data) AS _("note" text)) body
    WHERE "orders"."code" = $code RETURNING "orders"."id", "orders"."note")
SELECT count(t) AS page_total, coalesce(json_agg(t), '[]') AS body FROM (SELECT * FROM source) t;
-- shape: delete
WITH source AS (DELETE FROM "public"."items" WHERE "items"."product_id" = $product RETURNING 1)
SELECT count(t) AS page_total FROM (SELECT * FROM source) t;
