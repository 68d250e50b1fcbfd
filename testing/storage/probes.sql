-- Plants a call that records current_user in every place where a user's code can run. PostgreSQL runs this too.
--
-- Each place is a sequence of the schema "seen", whose value has one bit for each role. A function in an index can write
-- nothing else, and a rollback does not take the record back.
SET CONSTRAINTS ALL IMMEDIATE;
CREATE ROLE owner;
CREATE ROLE referrer;
CREATE ROLE definer;
CREATE SCHEMA seen;
GRANT USAGE ON SCHEMA seen TO PUBLIC;
GRANT CREATE ON SCHEMA public TO owner, referrer, definer;

DO $$ DECLARE place text; BEGIN
    FOREACH place IN ARRAY string_to_array(
        'before_row after_row before_statement after_statement deferred trigger_when instead default generated check domain '
        || 'index predicate exclusion policy view rule cast operator aggregate partition_key materialized statistics '
        || 'event_trigger using definer', ' ')
    LOOP
        EXECUTE format('CREATE SEQUENCE seen.%I MINVALUE 0', place);
        PERFORM setval(format('seen.%I', place), 0);
    END LOOP;
END $$;
GRANT ALL ON ALL SEQUENCES IN SCHEMA seen TO PUBLIC;

-- No caller gives it a constant, or a plan could keep its value.
CREATE FUNCTION mark(place text, value int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$
DECLARE
    seen regclass := 'seen."' || place || '"';
    own int := CASE current_user WHEN 'postgres' THEN 1 WHEN 'owner' THEN 2 WHEN 'referrer' THEN 4 WHEN 'definer' THEN 8 ELSE 16 END;
BEGIN
    RETURN value + 0 * setval(seen, pg_sequence_last_value(seen) | own);
END $$;

-- Not immutable, so that only a session can run it.
CREATE FUNCTION mark_default() RETURNS int STABLE LANGUAGE plpgsql AS $$
BEGIN RETURN public.mark('default', 0 * pg_backend_pid()); END $$;

CREATE FUNCTION mark_trigger() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    PERFORM public.mark(TG_ARGV[0], 0 * pg_backend_pid());
    IF TG_OP = 'DELETE' THEN RETURN OLD; END IF;
    RETURN NEW;
END $$;

CREATE FUNCTION mark_event() RETURNS event_trigger LANGUAGE plpgsql AS $$
BEGIN PERFORM public.mark('event_trigger', 0 * pg_backend_pid()); END $$;

CREATE DOMAIN marked AS int CHECK (public.mark('domain', VALUE) IS NOT NULL);

-- A table of the current user with all that a table can have. The triggers that are not deferred also fire for a subscription.
CREATE PROCEDURE plant(name text) LANGUAGE plpgsql AS $$
DECLARE statement text;
BEGIN
    FOREACH statement IN ARRAY ARRAY[
        'CREATE TABLE %1$s (id int PRIMARY KEY, at date, n public.marked DEFAULT public.mark(''default'', 0 * pg_backend_pid()), '
            || 'g int GENERATED ALWAYS AS (public.mark(''generated'', n)) STORED, '
            || 'CHECK (public.mark(''check'', n) >= 0))',
        'CREATE INDEX %1$s_index ON %1$s (public.mark(''index'', n)) WHERE public.mark(''predicate'', n) >= 0',
        'ALTER TABLE %1$s ADD EXCLUDE (public.mark(''exclusion'', id * 1000 + n) WITH =)',
        'CREATE TRIGGER a BEFORE INSERT OR UPDATE OR DELETE ON %1$s FOR EACH ROW EXECUTE FUNCTION public.mark_trigger(before_row)',
        'CREATE TRIGGER b AFTER INSERT OR UPDATE OR DELETE ON %1$s FOR EACH ROW EXECUTE FUNCTION public.mark_trigger(after_row)',
        'CREATE TRIGGER c BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON %1$s EXECUTE FUNCTION public.mark_trigger(before_statement)',
        'CREATE TRIGGER d AFTER INSERT OR UPDATE OR DELETE OR TRUNCATE ON %1$s EXECUTE FUNCTION public.mark_trigger(after_statement)',
        'CREATE TRIGGER e AFTER DELETE ON %1$s FOR EACH ROW WHEN (public.mark(''trigger_when'', OLD.id) < 0) '
            || 'EXECUTE FUNCTION public.mark_trigger(after_row)',
        'CREATE CONSTRAINT TRIGGER f AFTER INSERT OR UPDATE OR DELETE ON %1$s INITIALLY DEFERRED FOR EACH ROW '
            || 'EXECUTE FUNCTION public.mark_trigger(deferred)']
    LOOP
        EXECUTE format(statement, name);
    END LOOP;
    FOREACH statement IN ARRAY '{a, b, c, d, e}'::text[] LOOP
        EXECUTE format('ALTER TABLE %s ENABLE ALWAYS TRIGGER %s', name, statement);
    END LOOP;
END $$;

-- A superuser's tables, which another role refers to.
CREATE TABLE cascading (id int PRIMARY KEY, at date);
CREATE TABLE defaulting (id int PRIMARY KEY);
CREATE TABLE nulling (id int PRIMARY KEY);
INSERT INTO cascading SELECT generate_series(0, 9);
INSERT INTO defaulting SELECT generate_series(0, 9);
INSERT INTO nulling SELECT generate_series(0, 9);
GRANT REFERENCES ON cascading, defaulting, nulling TO referrer;

SET ROLE referrer;
CALL plant('cascaded');
CALL plant('defaulted');
INSERT INTO cascaded (id, n) SELECT n, n FROM generate_series(1, 9) n;
INSERT INTO defaulted (id, n) SELECT n, n FROM generate_series(1, 9) n;
-- It has no trigger, so only its expressions tell that the role matters.
CREATE TABLE nulled (n int);
CREATE INDEX ON nulled (mark('index', n));
INSERT INTO nulled SELECT generate_series(1, 9);
RESET ROLE;
ALTER TABLE cascaded ADD FOREIGN KEY (n) REFERENCES cascading ON DELETE CASCADE ON UPDATE CASCADE;
ALTER TABLE defaulted ADD FOREIGN KEY (n) REFERENCES defaulting ON DELETE SET DEFAULT ON UPDATE SET DEFAULT;
ALTER TABLE nulled ADD FOREIGN KEY (n) REFERENCES nulling ON DELETE SET NULL ON UPDATE SET NULL;

SET ROLE owner;
CALL plant('t');
INSERT INTO t (id, n) SELECT n, n FROM generate_series(1, 9) n;
CREATE STATISTICS t_statistics ON (mark('statistics', n)) FROM t;
GRANT ALL ON t TO definer;

CREATE TABLE waiting (n int, EXCLUDE (mark('exclusion', n) WITH =) INITIALLY DEFERRED);
GRANT ALL ON waiting TO definer;

CREATE TABLE whole (n int) PARTITION BY RANGE (mark('partition_key', n));
CREATE TABLE low PARTITION OF whole FOR VALUES FROM (0) TO (10);
CREATE TABLE high (n int);
CREATE INDEX ON whole (mark('index', n));
INSERT INTO high VALUES (15);

CREATE TABLE guarded (n int);
INSERT INTO guarded VALUES (1);
ALTER TABLE guarded ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE POLICY marks ON guarded USING (mark('policy', n) >= 0);
CREATE VIEW through_policy AS TABLE guarded;
CREATE MATERIALIZED VIEW kept AS SELECT mark('materialized', n) AS n FROM guarded;
CREATE UNIQUE INDEX ON kept (n);
CREATE INDEX ON kept (mark('index', n));

CREATE VIEW shown AS SELECT mark('view', id) AS id FROM t;
CREATE TRIGGER a INSTEAD OF INSERT ON shown FOR EACH ROW EXECUTE FUNCTION mark_trigger(instead);
CREATE TABLE ruled (n int);
CREATE RULE marks AS ON INSERT TO ruled DO INSTEAD INSERT INTO t (id) VALUES (mark('rule', NEW.n));

CREATE TYPE pair AS (a int, b int);
CREATE FUNCTION to_pair(int) RETURNS pair IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN ROW(public.mark('cast', $1), 0); END $$;
CREATE CAST (int AS pair) WITH FUNCTION to_pair;
CREATE FUNCTION plus(int, int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RETURN public.mark('operator', $1) + $2; END $$;
CREATE OPERATOR <+> (LEFTARG = int, RIGHTARG = int, FUNCTION = plus);
CREATE FUNCTION step(int, int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN RETURN public.mark('aggregate', $2); END $$;
CREATE AGGREGATE latest (int) (SFUNC = step, STYPE = int);
CREATE MATERIALIZED VIEW computed AS SELECT latest((id::pair).a <+> 1) FROM t;

SET ROLE definer;
CREATE FUNCTION as_definer(statement text) RETURNS int SECURITY DEFINER LANGUAGE plpgsql AS $$
BEGIN EXECUTE statement; RETURN public.mark('definer', 0 * pg_backend_pid()); END $$;
RESET ROLE;
