-- What PostgreSQL 15 does not have.
CREATE ROLE vet;
GRANT readers TO vet WITH INHERIT FALSE, SET FALSE;
GRANT MAINTAIN ON animals TO vet;
CREATE TABLE stays (
    room int4range,
    during daterange,
    nights int CONSTRAINT counted NOT NULL CHECK (nights > 0) NOT ENFORCED,
    hours int GENERATED ALWAYS AS (nights * 24) VIRTUAL,
    pen int REFERENCES zoo.pens NOT ENFORCED,
    PRIMARY KEY (room, during WITHOUT OVERLAPS)
);
CREATE VIEW facts AS
SELECT JSON_VALUE(notes, '$.age' RETURNING int DEFAULT 0 ON EMPTY) AS age, JSON_QUERY(notes, '$.toys' WITH WRAPPER) AS toys,
    JSON_EXISTS(notes, '$.ill') AS ill, name IS JSON OBJECT AS odd, JSON_OBJECT('id': id) AS object, JSON_ARRAY(id, legs) AS list
FROM animals;
