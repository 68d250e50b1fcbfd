CREATE INDEX ON clicks (site, day);
