version: "2"
sql:
  - engine: postgresql
    schema: schema.sql
    queries: shop/query.sql
    gen:
      go:
        package: shop
        out: shop
        emit_prepared_queries: false
