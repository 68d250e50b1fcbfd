-- Every kind of object that ShardDB has.
CREATE ROLE readers;
CREATE ROLE keeper LOGIN CREATEDB CONNECTION LIMIT 4 VALID UNTIL '2090-01-01 00:00Z';
GRANT readers TO keeper WITH ADMIN OPTION;
ALTER ROLE keeper SET work_mem = '8MB';
CREATE SCHEMA zoo AUTHORIZATION keeper;
GRANT USAGE ON SCHEMA zoo TO readers;
ALTER DEFAULT PRIVILEGES FOR ROLE keeper IN SCHEMA zoo GRANT SELECT ON TABLES TO readers;
CREATE EXTENSION "uuid-ossp";

CREATE TYPE diet AS ENUM ('plants', 'meat');
CREATE TYPE place AS (x int, label varchar(8));
CREATE TYPE span AS RANGE (subtype = float8);
CREATE DOMAIN weight AS numeric(7, 2) NOT NULL DEFAULT 1 CHECK (VALUE > 0);
CREATE DOMAIN tag AS varchar(12) COLLATE "C";
CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE SEQUENCE tickets AS int START 5 INCREMENT 2 MAXVALUE 999 CYCLE CACHE 3;

CREATE TABLE zoo.pens (id serial PRIMARY KEY, name text COLLATE caseless NOT NULL UNIQUE, at place) WITH (fillfactor = 70);
CREATE TABLE animals (
    id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    pen int REFERENCES zoo.pens ON DELETE SET NULL DEFERRABLE,
    gone int,
    name varchar(30) NOT NULL DEFAULT 'none',
    diet diet,
    weight weight,
    legs smallint CHECK (legs BETWEEN 0 AND 8),
    pairs int GENERATED ALWAYS AS (legs / 2) STORED,
    tags tag[],
    notes jsonb,
    UNIQUE NULLS NOT DISTINCT (pen, name)
);
ALTER TABLE animals DROP gone, ADD fed boolean DEFAULT false, ADD CONSTRAINT light CHECK (weight < 9000) NOT VALID,
    ALTER name SET STATISTICS 50, ALTER notes SET STORAGE EXTERNAL, ALTER pen SET (n_distinct = 9), REPLICA IDENTITY FULL;
CREATE INDEX animals_names ON animals (lower(name) text_pattern_ops, legs DESC NULLS LAST) INCLUDE (diet) WHERE legs > 0;
CREATE INDEX animals_notes ON animals USING gin (notes jsonb_path_ops);
CREATE INDEX animals_diet ON animals USING hash (diet);
CREATE STATISTICS animals_shape (ndistinct) ON pen, legs FROM animals;
CREATE UNLOGGED TABLE samples (
    a char(3), b bit(4), c varbit(9), d real, e float8, f numeric, g date, h time(2), i timetz, j timestamp(3), k timestamptz,
    l interval day to second(1), m bytea, n uuid, o json, p xml, q inet, r money, s point, t tsvector, u int[][], v oid, w name,
    x "char", y refcursor, z span
);
CREATE TABLE shows (during tsrange, EXCLUDE USING gist (during WITH &&));
CREATE TABLE night_shows (lamps int) INHERITS (shows);
CREATE TABLE places OF place;
CREATE TABLE visits (day date, gate int CHECK (gate > 0), pen int REFERENCES zoo.pens, PRIMARY KEY (day, gate)) PARTITION BY RANGE (day);
CREATE TABLE visits_2026 PARTITION OF visits FOR VALUES FROM ('2026-01-01') TO ('2027-01-01');
CREATE TABLE visits_rest PARTITION OF visits DEFAULT;

CREATE FUNCTION plus(a int, b int DEFAULT 1) RETURNS int LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE AS 'SELECT a + b';
CREATE FUNCTION heads() RETURNS bigint LANGUAGE sql STABLE BEGIN ATOMIC SELECT plus(max(legs), 1) + count(*) FROM animals; END;
CREATE FUNCTION named(VARIADIC names text[]) RETURNS TABLE (id bigint, diet diet) LANGUAGE sql SECURITY DEFINER ROWS 7 COST 9
    SET search_path = public AS 'SELECT id, diet FROM animals WHERE name = ANY (names)';
CREATE FUNCTION x_of(place) RETURNS int LANGUAGE sql AS 'SELECT $1.x';
CREATE FUNCTION pass() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE FUNCTION watch() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';
CREATE PROCEDURE feed(INOUT portions int) LANGUAGE plpgsql AS 'BEGIN END';
CREATE AGGREGATE total(int) (sfunc = plus, stype = int, initcond = '0');
CREATE OPERATOR +# (leftarg = int, rightarg = int, function = plus);
CREATE CAST (place AS int) WITH FUNCTION x_of(place) AS ASSIGNMENT;

CREATE VIEW bipeds WITH (security_barrier) AS SELECT id, name, plus(legs, 2) AS limbs FROM animals WHERE legs = 2 WITH LOCAL CHECK OPTION;
CREATE VIEW crowds AS SELECT p.name, count(*) FROM zoo.pens p LEFT JOIN animals a ON a.pen = p.id GROUP BY p.name;
CREATE MATERIALIZED VIEW diets AS SELECT DISTINCT diet FROM animals WITH NO DATA;
CREATE TRIGGER renamed BEFORE INSERT OR UPDATE OF name ON animals FOR EACH ROW WHEN (NEW.legs > 0) EXECUTE FUNCTION pass('one');
CREATE TRIGGER removed AFTER DELETE ON animals REFERENCING OLD TABLE AS former EXECUTE FUNCTION pass();
CREATE CONSTRAINT TRIGGER later AFTER INSERT ON shows INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION pass();
CREATE TRIGGER crowded INSTEAD OF INSERT ON crowds FOR EACH ROW EXECUTE FUNCTION pass();
CREATE RULE kept AS ON DELETE TO places DO INSTEAD NOTHING;
ALTER TABLE animals ENABLE ROW LEVEL SECURITY;
CREATE POLICY tame ON animals AS RESTRICTIVE FOR UPDATE TO readers USING (diet = 'plants') WITH CHECK (legs > 1);
CREATE TEXT SEARCH DICTIONARY plain (template = simple);
CREATE TEXT SEARCH CONFIGURATION signs (parser = default);
ALTER TEXT SEARCH CONFIGURATION signs ADD MAPPING FOR asciiword WITH plain;
CREATE PUBLICATION some_animals FOR TABLE animals (id, name) WHERE (id > 3) WITH (publish = 'insert');
CREATE PUBLICATION whole_zoo FOR TABLES IN SCHEMA zoo;
SELECT lo_from_bytea(9999, 'map');

GRANT SELECT, UPDATE (name) ON animals TO readers WITH GRANT OPTION;
GRANT USAGE ON SEQUENCE tickets TO readers;
GRANT USAGE ON TYPE place, weight TO readers;
REVOKE EXECUTE ON FUNCTION named FROM PUBLIC;
COMMENT ON ROLE keeper IS 'role';
COMMENT ON SCHEMA zoo IS 'schema';
COMMENT ON TABLE animals IS 'table';
COMMENT ON COLUMN animals.name IS 'column';
COMMENT ON INDEX animals_names IS 'index';
COMMENT ON CONSTRAINT light ON animals IS 'constraint';
COMMENT ON TRIGGER renamed ON animals IS 'trigger';
COMMENT ON POLICY tame ON animals IS 'policy';
COMMENT ON TYPE diet IS 'type';
COMMENT ON FUNCTION plus IS 'function';
CREATE EVENT TRIGGER watching ON ddl_command_end WHEN TAG IN ('DROP TABLE') EXECUTE FUNCTION watch();

INSERT INTO night_shows (lamps) VALUES (1), (1), (2), (3);
ANALYZE night_shows;
