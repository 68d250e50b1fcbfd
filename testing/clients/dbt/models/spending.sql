{{ config(materialized='view') }}
select c.id, c.name, coalesce(sum(o.amount), 0) as spent
from {{ ref('customers') }} c left join {{ ref('orders') }} o on o.customer = c.id
group by c.id, c.name
