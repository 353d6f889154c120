CREATE TABLE prices (item text PRIMARY KEY, price numeric NOT NULL);
INSERT INTO prices VALUES ('Coffee', 2.80), ('Tea', 2.40);
