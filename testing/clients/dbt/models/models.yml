version: 2
models:
  - name: spending
    description: What every customer has spent
    columns:
      - name: id
        description: The customer
        data_tests: [unique, not_null, { relationships: { to: ref('customers'), field: id } }]
  - name: best
    columns:
      - name: name
        data_tests: [{ accepted_values: { values: [Ada, Bob] } }]
