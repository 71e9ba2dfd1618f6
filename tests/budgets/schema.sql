-- The tables of workloads.txt. Each line is one statement.
ALTER DATABASE holdfast SET isolation_levels = 'postgresql'

CREATE TABLE branches (id int PRIMARY KEY, balance int, filler varchar(88))
CREATE TABLE tellers (id int PRIMARY KEY, branch int, balance int, filler varchar(84))
CREATE TABLE accounts (id int PRIMARY KEY, branch int, balance int, filler varchar(84))
CREATE TABLE history (teller int, branch int, account int, delta int, made timestamp, filler varchar(22))
CREATE TABLE gauges (id int PRIMARY KEY, reading bigint)
CREATE TABLE purses (id int PRIMARY KEY, balance bigint)
CREATE TABLE wallets (id int PRIMARY KEY, balance bigint)
CREATE TABLE writers (id int PRIMARY KEY, name text NOT NULL, articles int NOT NULL)
CREATE TABLE articles (id bigserial PRIMARY KEY, token uuid NOT NULL DEFAULT gen_random_uuid() UNIQUE, writer int NOT NULL REFERENCES writers, made timestamptz NOT NULL DEFAULT now(), content text)
CREATE INDEX articles_by_writer ON articles (writer, made)

INSERT INTO branches SELECT n, 0 FROM generate_series(1, 10) n
INSERT INTO tellers SELECT n, n % 10 + 1, 0 FROM generate_series(1, 100) n
INSERT INTO accounts SELECT n, n % 10 + 1, 0, repeat(' ', 84) FROM generate_series(1, 1000) n
INSERT INTO gauges SELECT n, 0 FROM generate_series(1, 1000) n
INSERT INTO purses SELECT n, 0 FROM generate_series(1, 1000) n
INSERT INTO wallets SELECT n, 0 FROM generate_series(1, 1000) n
INSERT INTO writers SELECT n, 'writer number ' || n, 10 FROM generate_series(1, 200) n
INSERT INTO articles (writer, content) SELECT n % 200 + 1, repeat('text ', 30) FROM generate_series(1, 2000) n
ANALYZE

-- Large tables and their indexes would have ranges of their own. The tables before `wallets` share one.
ALTER TABLE wallets SPLIT AT VALUES (1), (101), (201), (301), (401), (501), (601), (701), (801), (901)
ALTER TABLE writers SPLIT AT VALUES (1), (101)
ALTER TABLE articles SPLIT AT VALUES (1)
ALTER INDEX articles_token_key SPLIT AT VALUES ('00000000-0000-0000-0000-000000000000')
ALTER INDEX articles_by_writer SPLIT AT VALUES (1)
