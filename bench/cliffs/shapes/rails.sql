-- Statements in the manner of Active Record: `table.*`, a LIMIT on every finder, and batches by primary key.

-- shape: find
SELECT "orders".* FROM "orders" WHERE "orders"."id" = $order LIMIT 1;
-- shape: find_by_composite_key
SELECT "items".* FROM "items" WHERE "items"."order_id" = $order AND "items"."line" = 2 LIMIT 1;
-- shape: find_several_composite_keys
SELECT "items".* FROM "items"
WHERE ("items"."order_id" = $order AND "items"."line" = 1 OR "items"."order_id" = $later_order AND "items"."line" = 2);
-- shape: last
SELECT "orders".* FROM "orders" ORDER BY "orders"."id" DESC LIMIT 1;
-- shape: first_of_association
SELECT "orders".* FROM "orders" WHERE "orders"."seller_id" = $user ORDER BY "orders"."id" ASC LIMIT 1;
-- shape: uniqueness_validation
SELECT 1 AS one FROM "users" WHERE LOWER("users"."email") = LOWER($typed_email) AND "users"."id" != $other_user LIMIT 1;
-- shape: login_by_email_or_name
SELECT "users".* FROM "users" WHERE (lower(email) = $email OR name = $name) ORDER BY "users"."id" ASC LIMIT 1;
-- shape: find_each
SELECT "orders".* FROM "orders" WHERE "orders"."id" > $order ORDER BY "orders"."id" ASC LIMIT $page;
-- shape: find_each_with_scope
SELECT "users".* FROM "users" WHERE "users"."active" = TRUE AND "users"."id" > $user ORDER BY "users"."id" ASC LIMIT $page;
-- shape: in_batches_boundary
SELECT "orders"."id" FROM "orders" WHERE "orders"."id" >= $order ORDER BY "orders"."id" ASC LIMIT 1 OFFSET $skip;
-- shape: where_list_with_nil
SELECT "orders"."id" FROM "orders" WHERE ("orders"."shipped" = $day OR "orders"."shipped" IS NULL);
-- shape: endless_range
SELECT "orders"."id" FROM "orders" WHERE "orders"."created" >= '2024-12-31 06:00:00';
-- shape: all_day
SELECT COUNT(*) FROM "orders" WHERE "orders"."status" = 'done' AND "orders"."created" >= $day AND "orders"."created" < $next_day;
-- shape: rare_status
SELECT "orders".* FROM "orders" WHERE "orders"."status" IN ('open', 'disputed') ORDER BY "orders"."total" DESC;
-- shape: has_many_through
SELECT "items".* FROM "items" INNER JOIN "orders" ON "items"."order_id" = "orders"."id" WHERE "orders"."buyer_id" = $user;
-- shape: where_missing
SELECT "orders"."id" FROM "orders" LEFT OUTER JOIN "items" ON "items"."order_id" = "orders"."id"
WHERE "orders"."seller_id" = $user AND "items"."order_id" IS NULL;
-- shape: eager_load
SELECT "users"."id" AS t0_r0, "users"."email" AS t0_r1, "orders"."id" AS t1_r0, "orders"."total" AS t1_r1
FROM "users" LEFT OUTER JOIN "orders" ON "orders"."buyer_id" = "users"."id" WHERE "users"."id" IN ($user, $other_user);
-- shape: eager_load_page_keys
SELECT DISTINCT "users"."id" FROM "users" LEFT OUTER JOIN "orders" ON "orders"."buyer_id" = "users"."id"
ORDER BY "users"."id" ASC LIMIT $page;
-- shape: joins_merge_page
SELECT "orders".* FROM "orders" INNER JOIN "users" ON "users"."id" = "orders"."buyer_id"
WHERE "users"."active" = TRUE ORDER BY "orders"."id" DESC LIMIT $page;
-- shape: group_count
SELECT COUNT(*) AS "count_all", "orders"."seller_id" AS "orders_seller_id" FROM "orders"
WHERE "orders"."seller_id" IN ($user, $other_user) GROUP BY "orders"."seller_id";
-- shape: maximum_of_association
SELECT MAX("orders"."created") FROM "orders" WHERE "orders"."buyer_id" = $user;
-- shape: maximum_key
SELECT MAX("orders"."id") FROM "orders";
-- shape: cache_key
SELECT COUNT(*) AS "size", MAX(collection_timestamp) AS "timestamp"
FROM (SELECT "orders"."created" AS collection_timestamp FROM "orders" ORDER BY "orders"."id" DESC LIMIT $page) subquery_for_cache_key;
-- shape: lock
SELECT "users".* FROM "users" WHERE "users"."id" = $user LIMIT 1 FOR UPDATE;
-- shape: update_all_with_limit
UPDATE "orders" SET "note" = 'archived'
WHERE "orders"."id" IN (SELECT "orders"."id" FROM "orders" WHERE "orders"."status" = 'done' ORDER BY "orders"."created" ASC LIMIT $page);
-- shape: update_all_in_batch
UPDATE "orders" SET "note" = NULL WHERE "orders"."status" = 'done' AND "orders"."id" > $order AND "orders"."id" <= $later_order;
-- shape: reset_counter
UPDATE "users" SET "logins" = (SELECT COUNT(*) FROM "events" WHERE "events"."user_id" = "users"."id") WHERE "users"."team_id" = $team;
-- shape: delete_all_by_composite_key
DELETE FROM "items" WHERE ("items"."order_id", "items"."line") IN (
    SELECT "items"."order_id", "items"."line" FROM "items" WHERE "items"."product_id" = $product LIMIT 10);
-- shape: upsert_all
INSERT INTO "items" ("order_id", "line", "product_id", "quantity") VALUES ($order, 1, 1, 9), ($order, 3, 1, 9)
ON CONFLICT ("order_id", "line") DO UPDATE SET "quantity" = excluded."quantity" RETURNING "line", "product_id";
