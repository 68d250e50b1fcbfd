-- Moves the lines of an order to other keys. No query reads the line number, so only a torn snapshot changes an answer.
\set order random(0, 187499) * 32 + random(1, 7)
UPDATE lineitem SET l_linenumber = -l_linenumber WHERE l_orderkey = :order;
