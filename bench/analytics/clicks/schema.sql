CREATE TABLE clicks (
    id bigint PRIMARY KEY, seen timestamp NOT NULL, day date NOT NULL, site int NOT NULL, visitor bigint NOT NULL,
    address int NOT NULL, region int NOT NULL, campaign smallint NOT NULL, width smallint NOT NULL, is_reload boolean NOT NULL,
    device text NOT NULL, phrase text NOT NULL, url text NOT NULL, referrer text, title text NOT NULL,
    seconds float8 NOT NULL, revenue numeric(10,2));
