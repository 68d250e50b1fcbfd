-- Statements in the manner of Prisma: schema-qualified tables, `1=1`, an OFFSET everywhere, and cursors as subqueries.

-- shape: find_unique
SELECT "public"."users"."id", "public"."users"."name" FROM "public"."users" WHERE ("public"."users"."email" = $email AND 1=1) LIMIT 1 OFFSET 0;
-- shape: find_many
SELECT "public"."orders"."id" FROM "public"."orders" WHERE 1=1 ORDER BY "public"."orders"."id" ASC LIMIT $page OFFSET $skip;
-- shape: batched_find_unique
SELECT "public"."users"."id" FROM "public"."users" WHERE "public"."users"."email" IN ($email, 'user7@example.org', 'nobody') OFFSET 0;
-- shape: include
SELECT "public"."orders"."id", "public"."orders"."buyer_id" FROM "public"."orders"
WHERE "public"."orders"."buyer_id" IN ($user, $other_user, 5) ORDER BY "public"."orders"."created" DESC OFFSET 0;
-- shape: cursor_by_key
SELECT "public"."orders"."id" FROM "public"."orders"
WHERE "public"."orders"."id" >= (SELECT "public"."orders"."id" FROM "public"."orders" WHERE ("public"."orders"."id") = ($order))
ORDER BY "public"."orders"."id" ASC LIMIT $page OFFSET 1;
-- shape: cursor_by_other_column
SELECT "public"."orders"."id" FROM "public"."orders"
WHERE "public"."orders"."created" <= (SELECT "public"."orders"."created" FROM "public"."orders" WHERE ("public"."orders"."code") = ($code))
ORDER BY "public"."orders"."created" DESC LIMIT $page OFFSET 1;
-- shape: or_of_three_columns
SELECT "public"."users"."id" FROM "public"."users"
WHERE ("public"."users"."id" = $other_user OR "public"."users"."email" = $email OR "public"."users"."team_id" = $team) OFFSET 0;
-- shape: relation_is
SELECT "public"."orders"."id" FROM "public"."orders" LEFT JOIN "public"."users" AS "j1" ON ("j1"."id") = ("public"."orders"."buyer_id")
WHERE ("j1"."team_id" = $team AND ("j1"."id" IS NOT NULL)) OFFSET 0;
-- shape: relation_some
SELECT "public"."orders"."id" FROM "public"."orders" WHERE ("public"."orders"."id") IN (
    SELECT "t1"."order_id" FROM "public"."items" AS "t1" WHERE ("t1"."product_id" = $product AND "t1"."order_id" IS NOT NULL)) OFFSET 0;
-- shape: relation_every
SELECT "public"."orders"."id" FROM "public"."orders" WHERE ("public"."orders"."buyer_id" = $user AND NOT EXISTS(
    SELECT "t0"."order_id" FROM "public"."items" AS "t0"
    WHERE ((NOT "t0"."quantity" > 1) AND ("public"."orders"."id") = ("t0"."order_id") AND "t0"."order_id" IS NOT NULL))) OFFSET 0;
-- shape: count
SELECT COUNT(*) AS "_count._all" FROM (SELECT "public"."orders"."id" FROM "public"."orders" WHERE "public"."orders"."status" = 'open' OFFSET 0) AS "sub";
-- shape: aggregate
SELECT SUM("total"), MAX("total") FROM (SELECT "public"."orders"."total" FROM "public"."orders" WHERE "public"."orders"."shipped" = $day OFFSET 0) AS "sub";
-- shape: join_strategy_to_one
SELECT "t0"."id", "buyer"."data" FROM "public"."orders" AS "t0" LEFT JOIN LATERAL (
    SELECT JSONB_BUILD_OBJECT('id', "t1"."id", 'email', "t1"."email") AS "data" FROM "public"."users" AS "t1"
    WHERE "t0"."buyer_id" = "t1"."id" LIMIT 1) AS "buyer" ON true
ORDER BY "t0"."id" DESC LIMIT $page;
-- shape: join_strategy_to_many
SELECT "t0"."id", "bought"."data" FROM "public"."users" AS "t0" LEFT JOIN LATERAL (
    SELECT COALESCE(JSONB_AGG("data"), '[]') AS "data" FROM (
        SELECT JSONB_BUILD_OBJECT('id', "t2"."id", 'total', "t2"."total") AS "data"
        FROM (SELECT "t1".* FROM "public"."orders" AS "t1" WHERE "t0"."id" = "t1"."buyer_id") AS "t2"
        ORDER BY "t2"."created" DESC LIMIT 3) AS "t3") AS "bought" ON true
WHERE "t0"."team_id" = $team;
-- shape: create
INSERT INTO "public"."orders" ("id", "buyer_id", "seller_id", "status", "code", "total", "created")
VALUES ($new_id, $user, $other_user, 'open', 'new', $price, $moment) RETURNING "public"."orders"."id";
-- shape: update_by_unique_column
UPDATE "public"."users" SET "name" = 'renamed' WHERE ("public"."users"."token" = $token AND 1=1) RETURNING "public"."users"."id";
-- shape: upsert
INSERT INTO "public"."users" ("id", "email", "name", "token", "team_id", "active")
VALUES ($new_id, $email, 'new', '00000000-0000-0000-0000-000000000001', $team, true)
ON CONFLICT ("email") DO UPDATE SET "logins" = ("public"."users"."logins" + 1) WHERE ("public"."users"."email" = $email AND 1=1)
RETURNING "public"."users"."id", "public"."users"."logins";
-- shape: delete_many_with_cascade
DELETE FROM "public"."orders" WHERE ("public"."orders"."created" >= $moment AND "public"."orders"."created" < $later_moment);
