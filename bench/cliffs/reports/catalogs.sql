-- What tools ask when they connect. The schema `wide` has a table for each 100 rows of the size.

-- shape: tables
SELECT table_name, table_type FROM information_schema.tables WHERE table_schema = 'wide';

-- shape: columns
SELECT table_name, column_name, data_type, is_nullable, column_default FROM information_schema.columns WHERE table_schema = 'wide';

-- shape: columns_of_one_table
SELECT column_name, data_type FROM information_schema.columns WHERE table_schema = 'wide' AND table_name = 't7' ORDER BY ordinal_position;

-- shape: primary_keys
SELECT c.relname, a.attname FROM pg_index i JOIN pg_class c ON c.oid = indrelid JOIN pg_attribute a ON attrelid = c.oid AND attnum = ANY (indkey)
WHERE indisprimary AND relnamespace = 'wide'::regnamespace;

-- shape: keys_of_one_table
SELECT constraint_type, column_name FROM information_schema.table_constraints t
JOIN information_schema.key_column_usage k USING (constraint_schema, constraint_name, table_name) WHERE table_name = 't7';

-- shape: foreign_keys
SELECT conrelid::regclass::text, pg_get_constraintdef(oid) FROM pg_constraint WHERE contype = 'f' AND connamespace = 'wide'::regnamespace;

-- shape: described_columns
SELECT relname, attname, format_type(atttypid, atttypmod), pg_get_expr(adbin, adrelid), col_description(c.oid, attnum)
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace JOIN pg_attribute ON attrelid = c.oid
LEFT JOIN pg_attrdef ON adrelid = c.oid AND adnum = attnum
WHERE nspname = 'wide' AND relkind = 'r' AND attnum > 0 AND has_table_privilege(c.oid, 'SELECT');

-- shape: indexes
SELECT tablename, indexdef FROM pg_indexes WHERE schemaname = 'wide';
