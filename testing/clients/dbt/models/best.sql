{{ config(materialized='table', indexes=[{'columns': ['id'], 'unique': true}]) }}
select * from {{ ref('spending') }} where spent = (select max(spent) from {{ ref('spending') }})
