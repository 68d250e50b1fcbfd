UPDATE till_sales SET quantity = quantity + 1 WHERE ticket % 125 = 0;
DELETE FROM web_sales WHERE ticket % 500 = 1;
