name: shop
version: "1.0"
profile: shop
models:
  shop:
    +persist_docs: { relation: true, columns: true }
    +grants: { select: [pg_read_all_data] }
