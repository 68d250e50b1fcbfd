CREATE TYPE stage AS ENUM ('sown', 'ripe');
CREATE TABLE beds (id serial PRIMARY KEY, name varchar(10), area int, old text);
CREATE TABLE crops (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, bed int, stage stage, sown date);
CREATE INDEX crops_sown ON crops (sown);
CREATE VIEW large AS SELECT id FROM beds WHERE id > 10;
CREATE FUNCTION crops_in(bed int) RETURNS bigint LANGUAGE sql AS 'SELECT 0::bigint';
INSERT INTO beds (name, area) VALUES ('east', 4);
