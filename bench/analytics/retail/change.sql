UPDATE sales SET quantity = quantity + 1, coupon = 'changed-1' WHERE id % 125 = 0;
DELETE FROM sales WHERE id % 500 = 1;
