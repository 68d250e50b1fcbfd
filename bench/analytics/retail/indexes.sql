CREATE INDEX ON sales (customer);
