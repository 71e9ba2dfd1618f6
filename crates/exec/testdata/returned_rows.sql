-- OLD and NEW in RETURNING; MERGE with RETURNING, BY SOURCE and views. recorded-by-hand: as record.sh does, with PostgreSQL 18.
create table bin (id int primary key, n int, twice int generated always as (2 * n));
insert into bin values (1, 10), (2, 20) returning old.n, old, new.*, old.tableoid;
update bin set n = n + 1 where id = 1 returning old.*, new.*, n;
update bin set id = 3, n = 0 where id = 2 returning with (old as o, new as old) o, old, (select o.n - old.n);
update bin set n = v.n from (values (3, 30)) v (id, n) where v.id = bin.id returning old.n, new.n, v.n;
insert into bin values (1, 5), (4, 40) on conflict (id) do update set n = excluded.n returning old, new, old.id is null;
insert into bin values (1, 6) on conflict (id) do update set n = excluded.n returning (select old.n), new.twice;
with gone as (delete from bin where id = 4 returning old.n, new.n as after, new) table gone;
update bin old set n = 7 where id = 1 returning old.n, new.n;
delete from bin returning with (old as a, old as b) *;
create view small as select id, n, 'small' as size from bin where n < 100 with check option;
insert into small values (5, 50) returning old.size, new.size, old;
update small set n = 51 where id = 5 returning old, new;
-- MERGE
create table wanted (id int, n int);
insert into wanted values (1, 1), (6, 6);
with done as (
  merge into bin using wanted w on w.id = bin.id
  when matched then update set n = w.n
  when not matched by target then insert values (w.id, w.n)
  when not matched by source and id = 3 then update set n = n + 100
  when not matched by source then delete
  returning merge_action(), w, bin, old, new, (select lower(merge_action()))
) select * from done order by bin;
with done as (merge into bin using (select 1 as k) on id = k when matched then update set n = 2 returning *)
  table done;
with done as (merge into bin using (select where false) on true when not matched by source and id = 6 then delete returning id)
  table done;
merge into bin using wanted w on false
  when not matched by source then insert default values;
select merge_action();
with done as (merge into small s using wanted w on s.id = w.id
  when not matched then insert values (w.id, w.n)
  when not matched by source then delete
  returning s.*, old.size) table done;
copy (merge into small s using (values (6)) v (id) on s.id = v.id when matched then delete returning s.size) to stdout;
select * from bin order by id;
create view sums as select id, sum(n)::int as n from bin group by id;
create function pass() returns trigger language plpgsql as 'begin return coalesce(new, old); end';
create trigger changes instead of insert or update or delete on sums for each row execute function pass();
create trigger deletions instead of delete on small for each row execute function pass();
merge into small s using wanted w on s.id = w.id when matched then delete when not matched then insert values (1, 1);
with done as (
  merge into sums s using wanted w on s.id = w.id
  when matched then update set n = 0 when not matched then insert values (w.id, 9) when not matched by source then delete
  returning merge_action(), old, new
) select * from done order by 1;
-- Triggers, partitions, and a table without a key.
create table shelf (id int, n int) partition by range (id);
create table low partition of shelf for values from (0) to (5);
create table high partition of shelf for values from (5) to (99);
insert into shelf values (1, 1), (2, 2);
update shelf set id = 7 where id = 2 returning old.tableoid::regclass, new.tableoid::regclass, old, new;
create function double() returns trigger language plpgsql as 'begin new.n := 2 * new.n; return new; end';
create trigger double before insert or update on shelf for each row execute function double();
update shelf set n = 4 where id = 1 returning old.n, new.n;
with done as (
  merge into shelf s using wanted w on s.id = w.id
  when matched then update set n = w.n when not matched then insert values (w.id, w.n) when not matched by source then delete
  returning merge_action(), s.tableoid::regclass, old, new
) select * from done order by 1;
create function take(k int) returns text language sql as
  'merge into wanted using (select) on id = k when matched then delete returning merge_action() || old.n';
select take(6);
do $$ declare was int; begin
  merge into wanted using (select) on true when matched then update set n = 8 returning old.n
  into was; raise notice '%', was; end $$;
-- These errors point at another word than in PostgreSQL.
create function error_of(query text) returns text language plpgsql as
  $$ begin execute query; exception when others then return sqlstate || ' ' || sqlerrm; end $$;
select error_of($$delete from bin returning with (old as bin) *$$);
