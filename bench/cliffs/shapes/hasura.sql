-- Statements in the manner of Hasura: a derived table for each level of a GraphQL query, and EXISTS for filters on relations.

-- shape: by_key
SELECT coalesce((json_agg("root") -> 0), 'null') AS "root" FROM (
    SELECT row_to_json((SELECT "e" FROM (SELECT "base"."id" AS "id", "base"."email" AS "email") AS "e")) AS "root"
    FROM (SELECT * FROM "public"."users" WHERE (("public"."users"."id") = (($user)::integer))) AS "base") AS "top";
-- shape: ordered_page
SELECT coalesce(json_agg("root" ORDER BY "sort" DESC NULLS FIRST), '[]') AS "root" FROM (
    SELECT json_build_object('id', "base"."id") AS "root", "base"."created" AS "sort"
    FROM (SELECT * FROM "public"."orders" WHERE ('true') ORDER BY "created" DESC NULLS FIRST LIMIT $page) AS "base") AS "top";
-- shape: object_relationship
SELECT coalesce(json_agg("root" ORDER BY "sort"), '[]') AS "root" FROM (
    SELECT json_build_object('id', "base"."id", 'buyer', "related"."buyer") AS "root", "base"."id" AS "sort"
    FROM (SELECT * FROM "public"."orders" WHERE (("public"."orders"."status") = (('open')::text))) AS "base"
    LEFT OUTER JOIN LATERAL (SELECT json_build_object('name', "inner"."name") AS "buyer"
        FROM (SELECT * FROM "public"."users" WHERE (("base"."buyer_id") = ("id")) LIMIT 1) AS "inner") AS "related" ON ('true')) AS "top";
-- shape: array_relationship_with_limit
SELECT coalesce(json_agg("root" ORDER BY "sort"), '[]') AS "root" FROM (
    SELECT json_build_object('id', "base"."id", 'orders', "related"."orders") AS "root", "base"."id" AS "sort"
    FROM (SELECT * FROM "public"."users" WHERE ('true') ORDER BY "id" ASC NULLS LAST LIMIT $page) AS "base"
    LEFT OUTER JOIN LATERAL (SELECT coalesce(json_agg("inner"."code" ORDER BY "inner"."created" DESC), '[]') AS "orders"
        FROM (SELECT * FROM "public"."orders" WHERE (("base"."id") = ("buyer_id")) ORDER BY "created" DESC NULLS FIRST LIMIT 2) AS "inner"
    ) AS "related" ON ('true')) AS "top";
-- shape: three_levels
SELECT json_build_object('id', "base"."id", 'orders', "second"."orders") AS "root"
FROM (SELECT * FROM "public"."users" WHERE (("team_id") = (($team)::integer))) AS "base"
LEFT OUTER JOIN LATERAL (
    SELECT coalesce(json_agg(json_build_object('id', "o"."id", 'items', "third"."items") ORDER BY "o"."id"), '[]') AS "orders"
    FROM (SELECT * FROM "public"."orders" WHERE (("base"."id") = ("buyer_id"))) AS "o"
    LEFT OUTER JOIN LATERAL (SELECT coalesce(json_agg("i"."quantity" ORDER BY "i"."line"), '[]') AS "items"
        FROM (SELECT * FROM "public"."items" WHERE (("o"."id") = ("order_id"))) AS "i") AS "third" ON ('true')
) AS "second" ON ('true');
-- shape: aggregate_relationship
SELECT "base"."id", "related"."sold" FROM (SELECT * FROM "public"."users" WHERE (("id") = ANY (($users)::integer[]))) AS "base"
LEFT OUTER JOIN LATERAL (SELECT json_build_object('count', COUNT(*), 'sum', sum("inner"."total")) AS "sold"
    FROM (SELECT * FROM "public"."orders" WHERE (("base"."id") = ("seller_id"))) AS "inner") AS "related" ON ('true');
-- shape: filter_by_nested_relationship
SELECT "base"."order_id", "base"."line" FROM (SELECT * FROM "public"."items" WHERE (EXISTS (
    SELECT 1 FROM "public"."orders" AS "o" WHERE ((("o"."id") = ("public"."items"."order_id")) AND (('true') AND (EXISTS (
        SELECT 1 FROM "public"."users" AS "u" WHERE ((("u"."id") = ("o"."buyer_id")) AND (("u"."team_id") = (($team)::integer)))))))))) AS "base";
-- shape: page_filtered_by_relationship
SELECT "base"."id" FROM (SELECT * FROM "public"."orders" WHERE (EXISTS (
    SELECT 1 FROM "public"."users" AS "u" WHERE ((("u"."id") = ("public"."orders"."seller_id")) AND (("u"."active") = ('true')))))
    ORDER BY "created" DESC NULLS FIRST LIMIT $page) AS "base";
-- shape: equal_or_both_null
SELECT "base"."id" FROM (SELECT * FROM "public"."orders"
    WHERE ((("seller_id") = (($user)::integer)) OR ((("seller_id") IS NULL) AND ((($user)::integer) IS NULL)))) AS "base";
-- shape: session_variable
SELECT "base"."id" FROM (SELECT * FROM "public"."docs" WHERE (("owner_id") = (((($meta)::json ->> 'ref'))::integer))) AS "base";
-- shape: multiplexed_subscription
SELECT "subscribers"."id", "response"."root" FROM UNNEST(ARRAY[1, 2], ARRAY[($meta)::json, '{"ref": 9}']) AS "subscribers" ("id", "variables")
LEFT OUTER JOIN LATERAL (SELECT coalesce(json_agg("base"."id" ORDER BY "base"."id"), '[]') AS "root"
    FROM (SELECT * FROM "public"."orders" WHERE (("buyer_id") = (("subscribers"."variables" #>> ARRAY['ref'])::integer))) AS "base"
) AS "response" ON ('true');
-- shape: streaming_subscription
SELECT json_agg("base"."id" ORDER BY "base"."at"), max("base"."at") FROM (
    SELECT * FROM "public"."events" WHERE (("at") > (($event_at)::timestamptz)) ORDER BY "at" ASC LIMIT $page) AS "base";
-- shape: update_returning_relationship
WITH "changed" AS (UPDATE "public"."orders" SET "note" = 'seen' WHERE (('true') AND (("seller_id") = (($user)::integer))) RETURNING *)
SELECT "base"."id", "related"."email" FROM (SELECT * FROM "changed") AS "base"
LEFT OUTER JOIN LATERAL (SELECT "email" FROM "public"."users" WHERE (("base"."buyer_id") = ("id")) LIMIT 1) AS "related" ON ('true');
