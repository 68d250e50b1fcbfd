-- Statements in the manner of Django's ORM: qualified and quoted columns, numbered aliases, and casts on lookups.

-- shape: get_by_key
SELECT "users"."id", "users"."email", "users"."name" FROM "users" WHERE "users"."id" = $user LIMIT 21;
-- shape: get_by_unique_column
SELECT "users"."id", "users"."name" FROM "users" WHERE "users"."email" = $email LIMIT 21;
-- shape: get_by_uuid
SELECT "users"."id" FROM "users" WHERE "users"."token" = $token::uuid LIMIT 21;
-- shape: reverse_foreign_key
SELECT "orders"."id", "orders"."total" FROM "orders" WHERE "orders"."buyer_id" = $user;
-- shape: common_and_rare_filter
SELECT "orders"."id" FROM "orders" WHERE ("orders"."status" = 'done' AND "orders"."seller_id" = $user);
-- shape: q_or
SELECT "orders"."id" FROM "orders" WHERE ("orders"."buyer_id" = $user OR "orders"."seller_id" = $user);
-- shape: q_or_of_ands
SELECT "orders"."id" FROM "orders"
WHERE (("orders"."buyer_id" = $user AND "orders"."status" = 'done') OR ("orders"."seller_id" = $other_user AND "orders"."note" IS NULL));
-- shape: exclude
SELECT "orders"."id" FROM "orders"
WHERE ("orders"."buyer_id" = $user AND NOT ("orders"."note" = 'gift' AND "orders"."note" IS NOT NULL));
-- shape: startswith
SELECT "users"."id" FROM "users" WHERE "users"."name"::text LIKE $name_pattern;
-- shape: startswith_on_varchar
SELECT "orders"."id" FROM "orders" WHERE "orders"."code"::text LIKE $code_pattern ORDER BY "orders"."code" ASC;
-- shape: regex
SELECT "orders"."id" FROM "orders" WHERE "orders"."code"::text ~ $code_regex;
-- shape: isnull
SELECT "orders"."id" FROM "orders" WHERE "orders"."shipped" IS NULL;
-- shape: range
SELECT "orders"."id" FROM "orders" WHERE "orders"."created" BETWEEN $moment::timestamptz AND $later_moment::timestamptz;
-- shape: first
SELECT "orders"."id", "orders"."code" FROM "orders" ORDER BY "orders"."id" ASC LIMIT 1;
-- shape: latest
SELECT "orders"."id" FROM "orders" WHERE "orders"."status" = 'done' ORDER BY "orders"."created" DESC LIMIT 1;
-- shape: next_by_date
SELECT "orders"."id" FROM "orders"
WHERE "orders"."created" >= $moment AND ("orders"."created" > $moment OR ("orders"."created" = $moment AND "orders"."id" > $order))
ORDER BY "orders"."created" ASC, "orders"."id" ASC LIMIT 1;
-- shape: admin_page
SELECT "orders"."id", "orders"."code" FROM "orders" ORDER BY "orders"."created" DESC, "orders"."id" DESC LIMIT $page OFFSET $skip;
-- shape: exists
SELECT 1 AS "a" FROM "orders" WHERE "orders"."status" = 'done' LIMIT 1;
-- shape: count_of_slice
SELECT COUNT(*) FROM (SELECT "orders"."id" AS "col1" FROM "orders" ORDER BY "orders"."created" DESC LIMIT $page) subquery;
-- shape: select_related
SELECT "orders"."id", "users"."email", T3."email" FROM "orders"
INNER JOIN "users" ON ("orders"."buyer_id" = "users"."id") INNER JOIN "users" T3 ON ("orders"."seller_id" = T3."id")
WHERE "orders"."id" = $order LIMIT 21;
-- shape: select_related_page
SELECT "orders"."id", "users"."email", T3."name" FROM "orders"
INNER JOIN "users" ON ("orders"."buyer_id" = "users"."id") LEFT OUTER JOIN "users" T3 ON ("users"."manager_id" = T3."id")
ORDER BY "orders"."created" DESC LIMIT $page;
-- shape: prefetch_related
SELECT "items"."order_id", "items"."line" FROM "items" WHERE "items"."order_id" IN ($order, $later_order, 8, 16, 17);
-- shape: filter_across_relation
SELECT "orders"."id" FROM "orders" INNER JOIN "users" ON ("orders"."buyer_id" = "users"."id") WHERE "users"."email" = $email;
-- shape: distinct_across_two_relations
SELECT DISTINCT "users"."id", "users"."name" FROM "users"
INNER JOIN "orders" ON ("users"."id" = "orders"."buyer_id") INNER JOIN "items" ON ("orders"."id" = "items"."order_id")
WHERE "items"."product_id" = $product;
-- shape: in_queryset
SELECT "orders"."id" FROM "orders" WHERE "orders"."buyer_id" IN (SELECT U0."id" FROM "users" U0 WHERE U0."team_id" = $team);
-- shape: annotate_count
SELECT "users"."id", COUNT("orders"."id") AS "bought" FROM "users" LEFT OUTER JOIN "orders" ON ("users"."id" = "orders"."buyer_id")
WHERE "users"."team_id" = $team GROUP BY "users"."id";
-- shape: annotate_count_page
SELECT "users"."id", COUNT("orders"."id") AS "bought" FROM "users" LEFT OUTER JOIN "orders" ON ("users"."id" = "orders"."buyer_id")
GROUP BY "users"."id" ORDER BY "users"."id" ASC LIMIT $page;
-- shape: annotate_subquery
SELECT "users"."id",
    (SELECT U0."code" FROM "orders" U0 WHERE U0."buyer_id" = ("users"."id") ORDER BY U0."created" DESC LIMIT 1) AS "newest"
FROM "users" ORDER BY "users"."id" ASC LIMIT $page;
-- shape: annotate_exists
SELECT "orders"."id", EXISTS(SELECT 1 AS "a" FROM "items" U0 WHERE U0."order_id" = ("orders"."id") LIMIT 1) AS "has_items"
FROM "orders" WHERE "orders"."buyer_id" = $user;
-- shape: aggregate_min_max
SELECT MIN("orders"."created") AS "created__min", MAX("orders"."created") AS "created__max" FROM "orders";
-- shape: distinct_on
SELECT DISTINCT ON ("orders"."buyer_id") "orders"."buyer_id", "orders"."id" FROM "orders"
WHERE "orders"."buyer_id" IN ($user, $other_user) ORDER BY "orders"."buyer_id" ASC, "orders"."created" DESC;
-- shape: sliced_prefetch
SELECT "col1", "col2" FROM (
    SELECT "orders"."id" AS "col1", "orders"."buyer_id" AS "col2",
        ROW_NUMBER() OVER (PARTITION BY "orders"."buyer_id" ORDER BY "orders"."created" DESC) AS "qual0"
    FROM "orders" WHERE "orders"."buyer_id" IN ($user, $other_user)) "qualify"
WHERE "qual0" <= 2;
-- shape: union
(SELECT "orders"."id" FROM "orders" WHERE "orders"."buyer_id" = $user)
UNION (SELECT "orders"."id" FROM "orders" WHERE "orders"."seller_id" = $user) ORDER BY 1 DESC LIMIT 5;
-- shape: select_for_update
SELECT "orders"."id", "users"."name" FROM "orders" INNER JOIN "users" ON ("orders"."buyer_id" = "users"."id")
WHERE "orders"."code" = $code FOR UPDATE OF "orders";
-- shape: update_with_expression
UPDATE "users" SET "logins" = ("users"."logins" + 1) WHERE "users"."id" = $user;
-- shape: update_across_relation
UPDATE "orders" SET "note" = 'team' WHERE "orders"."id" IN (
    SELECT U0."id" FROM "orders" U0 INNER JOIN "users" U1 ON (U0."buyer_id" = U1."id") WHERE U1."team_id" = $team);
-- shape: bulk_update
UPDATE "users" SET "logins" = (CASE WHEN ("users"."id" = $user) THEN 1 WHEN ("users"."id" = $other_user) THEN 2 ELSE NULL END)::integer
WHERE "users"."id" IN ($user, $other_user);
-- shape: delete_with_children
DELETE FROM "items" WHERE "items"."order_id" IN ($order, $later_order);
DELETE FROM "orders" WHERE "orders"."id" IN ($order, $later_order);
