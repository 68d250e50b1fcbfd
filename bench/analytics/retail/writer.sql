-- Moves a row to another key. No query reads the key, so only a torn snapshot changes an answer.
\set id random(1, 2999999)
UPDATE sales SET id = -id WHERE id = :id;
