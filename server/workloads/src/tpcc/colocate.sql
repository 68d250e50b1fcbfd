ALTER TABLE warehouse SET (shards = :shards);
-- Only a table with a key can be colocated.
ALTER TABLE history ADD h_id uuid DEFAULT gen_random_uuid();
ALTER TABLE history ADD PRIMARY KEY (h_w_id, h_id);
ALTER TABLE history SET (colocate_with = 'warehouse');
ALTER TABLE district SET (colocate_with = 'warehouse');
ALTER TABLE customer SET (colocate_with = 'warehouse');
ALTER TABLE orders SET (colocate_with = 'warehouse');
ALTER TABLE new_order SET (colocate_with = 'warehouse');
ALTER TABLE order_line SET (colocate_with = 'warehouse');
ALTER TABLE stock SET (colocate_with = 'warehouse');
