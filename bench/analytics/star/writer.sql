-- Writes a ticket's lines as they are, so only a torn snapshot changes an answer.
\set ticket random(0, 399999)
UPDATE till_sales SET quantity = quantity WHERE ticket = :ticket;
