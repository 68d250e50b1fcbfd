UPDATE lineitem SET l_quantity = l_quantity + 1, l_shipdate = l_shipdate + 1 WHERE (l_partkey + l_linenumber) % 125 = 0;
DELETE FROM lineitem WHERE (l_partkey + l_linenumber) % 1000 = 1;
INSERT INTO lineitem
SELECT l_orderkey, l_partkey, l_suppkey, l_linenumber + 10, l_quantity, l_extendedprice, l_discount, l_tax, l_returnflag,
       l_linestatus, l_shipdate, l_commitdate, l_receiptdate, l_shipinstruct, l_shipmode, l_comment
FROM lineitem WHERE (l_partkey + l_linenumber) % 1000 = 2;
UPDATE orders SET o_totalprice = o_totalprice + 1, o_orderpriority = '1-URGENT' WHERE o_custkey % 100 = 7;
UPDATE partsupp SET ps_availqty = ps_availqty + 1 WHERE ps_suppkey % 100 = 7;
UPDATE part SET p_size = p_size + 1 WHERE p_partkey % 100 = 7;
UPDATE customer SET c_acctbal = c_acctbal + 1 WHERE c_custkey % 100 = 7;
UPDATE supplier SET s_acctbal = s_acctbal + 1 WHERE s_suppkey % 100 = 7;
