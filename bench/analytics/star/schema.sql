CREATE TABLE calendar (day date PRIMARY KEY, year int NOT NULL, quarter int NOT NULL, month int NOT NULL, week int NOT NULL, weekday varchar(9) NOT NULL, is_holiday boolean NOT NULL);
CREATE TABLE articles (code varchar(12) PRIMARY KEY, department text NOT NULL, class text NOT NULL, brand varchar(20) NOT NULL, maker int NOT NULL, colour text, list_price numeric(7,2) NOT NULL);
CREATE TABLE shops (code varchar(8) PRIMARY KEY, city text NOT NULL, state char(2) NOT NULL, kind text NOT NULL, floor_space int NOT NULL);
CREATE TABLE members (code varchar(16) PRIMARY KEY, household int NOT NULL, city text NOT NULL, state char(2) NOT NULL, born int, segment text NOT NULL, income_band int, joined date NOT NULL);
CREATE TABLE campaigns (code text PRIMARY KEY, medium text NOT NULL, starts date NOT NULL, ends date NOT NULL, budget numeric(9,2) NOT NULL);
CREATE TABLE depots (code text PRIMARY KEY, state char(2) NOT NULL, capacity int NOT NULL);
CREATE TABLE till_sales (
    ticket bigint, line int, day date NOT NULL, article varchar(12) NOT NULL, member varchar(16), campaign text,
    quantity int NOT NULL, paid numeric(9,2) NOT NULL, cost numeric(9,2) NOT NULL, shop varchar(8) NOT NULL, PRIMARY KEY (ticket, line));
CREATE TABLE web_sales (
    ticket bigint, line int, day date NOT NULL, article varchar(12) NOT NULL, member varchar(16) NOT NULL, campaign text,
    quantity int NOT NULL, paid numeric(9,2) NOT NULL, cost numeric(9,2) NOT NULL, depot text NOT NULL, shipped date, postage numeric(5,2) NOT NULL, PRIMARY KEY (ticket, line));
CREATE TABLE phone_sales (
    ticket bigint, line int, day date NOT NULL, article text NOT NULL, member text NOT NULL, campaign text,
    quantity int NOT NULL, paid numeric(9,2) NOT NULL, cost numeric(9,2) NOT NULL, depot text NOT NULL, shipped date, agent int NOT NULL, PRIMARY KEY (ticket, line));
CREATE TABLE refunds (
    channel varchar(5), ticket bigint, line int, day date NOT NULL, article varchar(12) NOT NULL, member varchar(16), reason text NOT NULL,
    quantity int NOT NULL, amount numeric(9,2) NOT NULL, PRIMARY KEY (channel, ticket, line));
CREATE TABLE stock (day date, depot text, article varchar(12), on_hand int NOT NULL, PRIMARY KEY (day, depot, article));
