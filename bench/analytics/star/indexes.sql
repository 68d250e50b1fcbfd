CREATE INDEX ON refunds (member);
