-- Statements in the manner of Hibernate and Spring Data: generated aliases, FETCH FIRST, arrays of keys and row values.

-- shape: find_with_eager_joins
select o1_0.id,b1_0.email,m1_0.email,s1_0.email from orders o1_0 join users b1_0 on b1_0.id=o1_0.buyer_id
left join users m1_0 on m1_0.id=b1_0.manager_id left join users s1_0 on s1_0.id=o1_0.seller_id where o1_0.id=$order;
-- shape: embedded_id
select i1_0.quantity from items i1_0 where (i1_0.order_id,i1_0.line)=($order,1);
-- shape: batch_fetch
select u1_0.id,u1_0.email from users u1_0 where u1_0.id = any ($users);
-- shape: batch_fetch_padded
select u1_0.id,u1_0.email from users u1_0 where u1_0.id in ($user,$other_user,$other_user,$other_user,null,null);
-- shape: batch_fetch_collections
select i1_0.order_id,i1_0.line from items i1_0 where i1_0.order_id = any ($orders);
-- shape: multi_load
select o1_0.id,o1_0.code from orders o1_0 where o1_0.id = any ($many_orders);
-- shape: natural_ids
select u1_0.id from users u1_0 where u1_0.email = any ($emails);
-- shape: subselect_fetch
select i1_0.order_id,i1_0.line from items i1_0 where i1_0.order_id in (select o1_0.id from orders o1_0 where o1_0.shipped=$day);
-- shape: join_fetch
select distinct o1_0.id,i1_0.line,i1_0.quantity from orders o1_0 left join items i1_0 on o1_0.id=i1_0.order_id where o1_0.buyer_id=$user;
-- shape: page
select o1_0.id from orders o1_0 order by o1_0.total desc offset $skip rows fetch first $page rows only;
-- shape: page_with_mixed_directions
select o1_0.id from orders o1_0 order by o1_0.created desc,o1_0.id fetch first $page rows only;
-- shape: top_with_ties
select o1_0.id from orders o1_0 where o1_0.total>=$price order by o1_0.total fetch first 3 rows with ties;
-- shape: keyset_by_row_value
select i1_0.order_id,i1_0.line from items i1_0 where (i1_0.order_id,i1_0.line)>($order,1)
order by i1_0.order_id,i1_0.line fetch first $page rows only;
-- shape: keyset_on_secondary_index
select o1_0.id from orders o1_0 where (o1_0.buyer_id,o1_0.created)<($user,$moment)
order by o1_0.buyer_id desc,o1_0.created desc fetch first $page rows only;
-- shape: keyset_of_five_columns
select j1_0.id from jobs j1_0 where (j1_0.state,j1_0.queue,j1_0.priority,j1_0.run_at,j1_0.id)>('ready','default',2,$moment,1)
order by j1_0.state,j1_0.queue,j1_0.priority,j1_0.run_at,j1_0.id fetch first $page rows only;
-- shape: keyset_with_tiebreak
select o1_0.id from orders o1_0 where (o1_0.created,o1_0.id)<($moment,$order)
order by o1_0.created desc,o1_0.id desc fetch first $page rows only;
-- shape: optional_filters
select o1_0.id from orders o1_0
where (cast($user as integer) is null or o1_0.seller_id=$user) and (cast(null as text) is null or o1_0.status=null);
-- shape: starting_with
select o1_0.id from orders o1_0 where o1_0.code like $code_pattern escape '';
-- shape: exists_by
select o1_0.id from orders o1_0 where o1_0.code=$code and o1_0.status<>'void' fetch first 1 rows only;
-- shape: theta_join
select o1_0.id from orders o1_0,users u1_0,users u2_0 where o1_0.buyer_id=u1_0.id and u1_0.manager_id=u2_0.id and u2_0.id=$top_manager;
-- shape: collection_size
select u1_0.id from users u1_0 where u1_0.team_id=$team and (select count(1) from orders o1_0 where u1_0.id=o1_0.buyer_id)>2;
-- shape: latest_of_each
select o1_0.id from orders o1_0 where o1_0.buyer_id in ($user,$other_user)
and o1_0.created=(select max(o2_0.created) from orders o2_0 where o2_0.buyer_id=o1_0.buyer_id);
-- shape: pessimistic_lock
select o1_0.id from orders o1_0 where o1_0.buyer_id=$user or o1_0.seller_id=$user for no key update;
-- shape: versioned_update
update users set name='changed',logins=8 where id=$user and logins<7;
-- shape: bulk_delete_with_exists
delete from items i1_0 where exists(select 1 from orders o1_0 where o1_0.id=i1_0.order_id and o1_0.created between $moment and $later_moment);
-- shape: merge_one_row
merge into items as t using (select cast($order as bigint) order_id,cast(2 as integer) line,cast(7 as integer) quantity) as s
on (t.order_id=s.order_id and t.line=s.line)
when not matched then insert (order_id,line,product_id,quantity) values (s.order_id,s.line,1,s.quantity)
when matched then update set quantity=s.quantity;
