UPDATE clicks SET width = width + 1, phrase = 'changed' WHERE id % 125 = 0;
DELETE FROM clicks WHERE id % 500 = 1;
