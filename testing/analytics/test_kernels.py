"""Kernels, encodings and runtime filters give PostgreSQL's answers, at the edges of their fast paths too."""

import itertools

TABLE = """CREATE TABLE k AS SELECT g id, nullif(g % 40 - 20, 3)::int2 small, (g - 150)::int8 * 61489146912365172 / 2 big,
    (nullif(g % 23, 5) * 1.25 - 7)::numeric(9,2) price, ((g - 150) * 30744573456182.586)::numeric(30,3) wide,
    (ARRAY[1, 1.0, 0.00001, -2.5, 'NaN', 1e30, 99999.99995, NULL])[g % 8 + 1] mixed,
    (ARRAY['ab', 'abab', '', 'a/b/c', 'BA b', 'b', NULL])[g % 7 + 1] word, ('w' || g % 4)::char(4) padded,
    'é' || md5(g::text) note, nullif(date '2023-12-20' + g, '2024-01-01') AS day,
    timestamptz '2024-03-25 00:30+00' + g * interval '71 minutes 0.5 s' moment,
    (ARRAY[timestamp '1969-12-31 23:59', 'infinity', '0044-03-15 BC'])[g % 3 + 1] odd,
    jsonb_build_object('a', g % 3, 'q"', 'x', 'o', jsonb_build_object('a', NULL)) doc
    FROM generate_series(1, 300) g"""
NUMBERS = ["price", "wide", "mixed", "small", "0.125"]
PATTERNS = ["%", "%%", "a%", "%b", "%ba%", "ab%ab", "%a%b%", "a%%b", "ab", "%a_", "%A%"]
VALUES = [
    *(f"{a} {sign} nullif({b}, 0)" for a, sign, b in itertools.product(NUMBERS, "+-*/<", NUMBERS)),
    *(f"floor({a} / {b})" for a in NUMBERS for b in ["2.5", "-0.3", "id::numeric"]),
    "floor((99999999999999999 + id % 2) / 100000000000000000.), floor((id * 1e11 - 1) / 1e11), small::float8::numeric",
    *(f"round({a}, 1), float8send({a}::float8), {a}::numeric(40,4)" for a in NUMBERS),
    *(f"extract({u} FROM {c}), date_trunc('{u}', {c})" for u in ["year", "week", "day"] for c in ["day", "moment", "odd"]),
    "extract(second FROM moment), date_part('hour', moment), date_part('hour', day), date_trunc('hour', moment)",
    "small + id, big - small, id / nullif(small, 0), big::numeric, float8send(big::float8), padded::text, length(padded)",
    "length(note), substr(note, 0, 3), left(word, 1), left(word, -1), upper(word), strpos(note, 'a'), reverse(word)",
    "split_part(word, '/', 2), split_part(word, 'ab', -1), split_part(word, '', 1), concat(word, '!')",
    "translate(word, padded, 'xy'), make_date(2024, id % 2 + 1, length(word) + 1), array_fill(word, ARRAY[id % 3])",
    "ln(abs(wide) + 0.001), ln(id::numeric / 150), log(abs(price) + 1.5, 1e300 * id), ln(1e-200 * id), power(id / 7.0, 2.5)",
    "doc -> 'o', doc ->> 'a', doc ->> 'q\"', doc -> 'o' ->> 'a', doc -> 'none'",
]
CONDITIONS = [
    *(f"{c} {like} '{p}'" for c in ["word", "note"] for like in ["LIKE", "NOT ILIKE"] for p in PATTERNS),
    *(f"price {sign} {number}" for sign in ["<", "<=", "=", ">", "<>"] for number in ["3", "3.001", "-7", "1e30"]),
    "small > -100000 AND small < 5 AND big > -9223372036854775808",
    "small > 5 AND small < 5",
    "day <= date '2024-01-01' + interval '1 month' AND day > timestamp '2024-01-05 12:00'",
    "word IS NULL OR padded = 'w1'",
    "id % 7 = 0 AND 1 / length(word) = 0",
    "small IN (SELECT id FROM k WHERE id % 50 = 4)",
    "NOT EXISTS (SELECT FROM k o WHERE o.id < 9 AND o.id = k.small)",
]
QUERIES = [
    *(f"SELECT ROW({values})::text FROM k ORDER BY id" for values in VALUES),
    *(f"SELECT id, price, word FROM k WHERE {condition} ORDER BY id" for condition in CONDITIONS),
    *(f"SELECT padded, count(DISTINCT {c}), min(word) FROM k GROUP BY 1 ORDER BY 1" for c in ["mixed", "word", "small"]),
    *(f"SELECT extract({u} FROM {c}), count(*) FROM k GROUP BY 1 ORDER BY 1"
      for u in ["year", "dow"] for c in ["day", "odd", "date '2023-12-25' + id % 20"]),
    "SELECT sum(price), avg(price) FILTER (WHERE id > 9), sum(wide * 3), sum(coalesce(price, 0)) FROM k",
    "SELECT count(*), count(b.id) FROM k a FULL JOIN k b ON a.id = b.small JOIN (VALUES (4), (25)) v(n) ON n = b.id",
    "SELECT count(*) FROM (SELECT small FROM k ORDER BY big LIMIT 50) s JOIN (VALUES (4), (-15)) v(n) ON n = small",
]


def test_answers_are_those_of_postgresql(node, peer):
    with node.connect() as ours, peer.connect() as theirs:
        for connection in [ours, theirs]:
            connection.execute(f"SET TimeZone = 'Europe/Berlin'; {TABLE}; ANALYZE k")
        for mode, query in itertools.product(["on", "off"], QUERIES):
            ours.execute(f"SET sharddb.columnar = {mode}")
            assert list(map(repr, ours.execute(query))) == list(map(repr, theirs.execute(query))), (mode, query)
