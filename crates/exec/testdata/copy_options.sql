-- COPY with DEFAULT and ON_ERROR. recorded-by-hand: as record.sh does, with PostgreSQL 18.
create domain even as int not null check (value % 2 = 0);
create table item (id serial, name varchar(4) default 'none' check (name <> 'bad'), n even, again int generated always as (id) stored);
copy item from stdin (default '\D');
\D	\D	2
9	\\D	4
\.
copy item from stdin (format csv, default 'd', force_null *);
d,"d",2
d,"",2
\.
copy item from stdin (on_error ignore, log_verbosity verbose);
10	a	x
10	toolong	2
10	b	3
10	c	6
\.
select * from item order by id;
copy item from stdin (on_error ignore, reject_limit 1);
x	a	2
y	a	2
\.
copy item from stdin (on_error ignore, log_verbosity silent);
20	bad	2
x	a	2
21	a	2
\.
copy item from stdin (on_error ignore);
1	a
\.
copy item to stdout (on_error ignore);
copy item to stdout (default 'x');
copy item to stdout (reject_limit 1);
copy item to stdout (log_verbosity loud);
create materialized view total as select count(*) from item;
copy total to stdout;
