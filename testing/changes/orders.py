"""The freedom that PostgreSQL has: where rows lie in a heap, and how a plan scans and joins them."""

from dataclasses import dataclass
from random import Random

# Deletes the rows of each table and inserts them again, with triggers and rules off. That would disarm the deferred events
# and the cursors that refer to them, so a table that has any is left alone unless the caller insists. ALTER TABLE tells which.
LAY_OUT = """
CREATE FUNCTION public.lay_out(guide text[], rest text, insist boolean) RETURNS text LANGUAGE plpgsql SECURITY DEFINER
SET session_replication_role = replica AS $$
DECLARE
    t record;
    keys text[] := ARRAY(SELECT substring(entry FROM '^[^,]*') FROM unnest(guide) entry);
BEGIN
    FOR t IN
        SELECT relname, string_agg(attname, ', ' ORDER BY attnum) AS columns,
            (SELECT '(x).' || string_agg(attname, ', (x).' ORDER BY attname) FROM pg_attribute, pg_index
             WHERE attrelid = c.oid AND indrelid = c.oid AND indisprimary AND attnum = ANY (indkey)) AS key
        FROM pg_class c JOIN pg_attribute ON attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = ''
        WHERE relnamespace = 'app'::regnamespace AND relkind = 'r' AND relname <> 'log' GROUP BY c.oid, relname
    LOOP
        BEGIN
            IF NOT insist THEN EXECUTE format('ALTER TABLE ONLY %I SET WITHOUT OIDS', t.relname); END IF;
            EXECUTE format(
                'WITH d AS (DELETE FROM ONLY %1$I x RETURNING x) INSERT INTO %1$I (%2$s) OVERRIDING SYSTEM VALUE SELECT %2$s FROM ('
                'SELECT (x).* FROM d ORDER BY coalesce(array_position($1, %1$L || x::text), '
                'array_position($2, %1$L || split_part(x::text, '','', 1))), %3$s) sorted',
                t.relname, t.columns,
                CASE rest WHEN 'key' THEN coalesce(t.key, 'x') WHEN 'reversed' THEN 'x DESC' ELSE 'random()' END) USING guide, keys;
        EXCEPTION WHEN object_in_use THEN
        END;
    END LOOP;
    RETURN 'laid out';
END $$
"""
# A row that is updated moves to the end of the heap, where a later cascade or trigger of the same statement finds it last. So each
# table also gets an index that any condition can use and that keeps the rows in the order given by two settings. No search goes by
# the first two columns, so it does no harm that their function is not really immutable. The other plain indexes would compete, and go.
# A deferrable key can have duplicates, so its index is hidden from the planner. It is still enforced.
INDEX_IN_ORDER = """
ALTER FUNCTION num_nulls LEAKPROOF;
CREATE FUNCTION public.place(key text) RETURNS int LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    RETURN coalesce(
        nullif(strpos(current_setting('orders.guide', true), key), 0), hashtext(nullif(current_setting('orders.salt', true), '') || key));
END $$;
CREATE PROCEDURE public.index_in_order() LANGUAGE plpgsql AS $$
DECLARE
    t record;
BEGIN
    FOR t IN
        SELECT relname FROM pg_class JOIN pg_index ON indexrelid = oid
        WHERE relnamespace = 'app'::regnamespace AND NOT (indisunique OR indisexclusion OR relispartition)
    LOOP
        EXECUTE format('DROP INDEX %I', t.relname);
    END LOOP;
    UPDATE pg_index SET indisvalid = false FROM pg_class
    WHERE indexrelid = oid AND relnamespace = 'app'::regnamespace AND relkind = 'i' AND indisunique AND NOT indimmediate;
    FOR t IN
        SELECT relname, string_agg(attname || '::text', ' || '','' || ' ORDER BY attname) FILTER (WHERE attname IN ('id', 'k')) AS key,
            string_agg(format('coalesce(%I::text, '''')', attname), ' || ') AS whole,
            string_agg(attname, ', ' ORDER BY attname NOT IN ('id', 'k'), attname) AS columns,
            string_agg(format(', (%I::numeric)', attname), '') FILTER (WHERE typcategory = 'N' AND attname LIKE 'r_') AS casts
        FROM pg_class c JOIN pg_attribute ON attrelid = c.oid AND attname ~ '^(id|k|n|s|u|v|w|r.)$' JOIN pg_type y ON y.oid = atttypid
        WHERE relnamespace = 'app'::regnamespace AND relkind = 'r' GROUP BY relname HAVING bool_or(attname = 'id')
    LOOP
        EXECUTE format(
            'CREATE INDEX %I ON %I (place(%L || %s || '',''), place(''ties'' || %s), num_nulls(id), %s%s)',
            t.relname || '_in_order', t.relname, t.relname || '(', t.key, t.whole, t.columns, t.casts);
        -- For a search by the first column of a composite key, which would otherwise go by that key.
        IF t.columns LIKE 'id, k,%' THEN
            EXECUTE format('CREATE INDEX ON %I (id, place(%L || %s || '',''))', t.relname, t.relname || '(', t.key);
        END IF;
    END LOOP;
END $$
"""
# True of any row, and a condition for that index alone.
IN_ORDER = "num_nulls(t.id) >= 0"
# Sorts each heap by that index. Unlike `lay_out` it does not make the rows the transaction's own, whose foreign keys PostgreSQL checks at
# any update.
CLUSTER = """
CREATE FUNCTION public.cluster_in_order() RETURNS text LANGUAGE plpgsql SECURITY DEFINER AS $$
DECLARE
    t record;
BEGIN
    FOR t IN
        SELECT indexrelid::regclass AS index, indrelid::regclass AS heap FROM pg_index JOIN pg_class ON oid = indexrelid
        WHERE relnamespace = 'app'::regnamespace AND relname LIKE '%in_order'
    LOOP
        BEGIN
            EXECUTE format('REINDEX INDEX %s; CLUSTER %s USING %1$s', t.index, t.heap);
        EXCEPTION WHEN object_in_use THEN
        END;
    END LOOP;
    RETURN 'laid out';
END $$
"""
LAID_OUT = (("laid out",),)
# The methods that are turned off. A sequential scan follows the heap, and an index scan the index, whatever has been updated.
SCANS = [("indexscan", "bitmapscan"), ("seqscan", "bitmapscan")]
JOINS = [("mergejoin", "nestloop"), ("hashjoin", "mergejoin"), ("hashjoin", "nestloop"), ()]
METHODS = ["indexscan", "bitmapscan", "seqscan", "mergejoin", "nestloop", "hashjoin", "hashagg"]


@dataclass(frozen=True)
class Order:
    # Rows, each after the name of its table, that are to come first and in this order.
    guide: tuple[str, ...] = ()
    # The order of the others: "key", "reversed" or "random".
    rest: str = "key"
    disabled: tuple[str, ...] = SCANS[0]
    # Chooses the random order, that of VALUES lists in joins, and the spelling of variants. 0 leaves the text as it is.
    seed: int = 0
    insists: bool = False
    clusters: bool = False
    # A custom plan casts its parameters while it is made, so a cascade fails on a key that does not fit even if no row has it.
    has_generic_plans: bool = False

    def call(self) -> str:
        if self.clusters:
            return "cluster_in_order()"
        guide = ", ".join("'" + row.replace("'", "''") + "'" for row in self.guide)
        return f"lay_out(ARRAY[{guide}]::text[], '{self.rest}', {self.insists})"

    def preparation(self) -> str:
        settings = "".join(f"SET enable_{method} = {method not in self.disabled}; " for method in METHODS)
        settings += f"SET plan_cache_mode = {'force_generic_plan' if self.has_generic_plans else 'auto'};"
        guide, salt = " ".join(self.guide).replace("'", "''"), self.seed if self.rest == "random" else ""
        places = f"SET orders.guide = '{guide}'; SET orders.salt = '{salt}'; SELECT setseed({Random(self.seed).random()})"
        return f"{places}; SELECT {self.call()}; {settings} DISCARD PLANS"


def random_methods(random: Random) -> tuple[str, ...]:
    return (*random.choice(SCANS), *random.choice(JOINS), *random.choice([(), ("hashagg",)]))


def random_order(random: Random) -> Order:
    return Order((), "random", random_methods(random), random.randrange(1, 1 << 30), has_generic_plans=random.random() < 0.3)
