#!/usr/bin/env python3
"""Writes the *.tsv files of this folder: what PostgreSQL 15 answers to many casts, formats and sums.

Run it with PGHOST, PGPORT and PGUSER naming a PostgreSQL 15 (collation C); it creates temporary objects only.
"""
import os,random,re,subprocess
# PostgreSQL 18 and Holdfast have an answer where 15 has these errors. The golden sessions of exec test them.
ANSWERED=re.compile(r'''(smallint|integer|bigint|numeric): "(0x10|1_000)"$|"week" not supported for type interval$|interval: "infinity"$|(smallint|integer|bigint) to bytea$|bytea to (smallint|integer|bigint)$|cast jsonb null|only supported in to_char''')
PSQL=["psql","-X","-q","-At","-v","VERBOSITY=verbose"]
D=os.path.dirname(os.path.abspath(__file__))+"/"
setup="""
create or replace function pg_temp.t(q text) returns text language plpgsql as $$
declare r text; c text; m text; d text; h text;
begin
  execute 'select ('||q||')::text' into r;
  return 'ok'||chr(9)||coalesce(replace(replace(replace(r,E'\\\\',E'\\\\\\\\'),E'\\n','\\n'),E'\\t','\\t'),'NULL');
exception when others then
  get stacked diagnostics c=returned_sqlstate, m=message_text, d=pg_exception_detail, h=pg_exception_hint;
  return 'err'||chr(9)||c||chr(9)||replace(m,E'\\n','\\n')||case when d<>'' then ' / '||d else '' end||case when h<>'' then ' / '||h else '' end;
end $$;
"""
def lit(s): return "E'"+s.replace("\\","\\\\").replace("'","''").replace("\n","\\n").replace("\t","\\t")+"'"
def run(lines, exprs, out, pre=""):
    sql=setup+pre+"\n"
    for e in exprs: sql+="select pg_temp.t("+lit(e)+");\n"
    r=subprocess.run(PSQL,input=sql,capture_output=True,text=True)
    if r.stderr: print(r.stderr[:2000])
    res=r.stdout.rstrip("\n").split("\n")
    assert len(res)==len(exprs),(len(res),len(exprs))
    with open(out,"w") as f:
        f.write("# What PostgreSQL 15 says. Fields are parted by tabs: the case, then `ok` and the text, or `err`, SQLSTATE and message.\n")
        for l,x in zip(lines,res):
            if not ANSWERED.search(x): f.write("\t".join(l)+"\t"+x+"\n")
    print(out,len(exprs))

# Input of every type.
def esc(s): return s.replace("\\","\\\\").replace("\n","\\n").replace("\t","\\t")
cases=[]
def add(ty,*xs):
    for x in xs: cases.append((ty,x))
add('boolean','t','true',' TRUE ','f','of','o','on','off','y','yes','n','no','1','0','2','','tr','fals','truex')
ints=['0','1','-1',' 42 ','+7','','abc','1.5','32767','32768','-32768','-32769','2147483647','2147483648','-2147483648','-2147483649','9223372036854775807','9223372036854775808','-9223372036854775808','-9223372036854775809','99999999999','99999999999999999999x','1x','- 1','--1','1 2','0x10','1e3','007']
for t in ('smallint','integer','bigint','oid'): add(t,*ints)
fl=['0','-0','1','1.5','.5','5.','1e10','1e15','1e14','123456789012345678','1e-4','1e-5','0.00001234','1.7976931348623157e308','1e309','-1e400','1e-400','5e-324','9.5e-323','NaN','nan','inf','-Infinity','Infinity','+inf','abc','','1e','1e23','8.41e21','9007199254740993','0.1','0.30000000000000004','1234567.8','1234567','123456','999999','1000000','3.4028235e38','3.5e38','1e-46','1.1754944e-38','16777217','0.1e-6',' 3.14 ','3.14 x','1e22','2.2250738585072014e-308','4.35','100','123456789','-1.5e-7']
for t in ('real','double precision'): add(t,*fl)
nu=['0','-0','1','1.50','.5','5.','-.5','0.000','1e5','1.5e1','1.5e-3','1e-10','123456789012345678901234567890.123456789','NaN','nan','Infinity','-inf','+Infinity','inf','abc','','1e','.','1e200000','1e-20000','1e131071x','  42.10 ','1 2','1e1000000000000','0e200000','00012','-00.10','1.2.3','9223372036854775807','-9223372036854775808','9223372036854775808','1e18','1E+3','1e-16383','1e-16384']
add('numeric',*nu)
for t in ('numeric(5,2)','numeric(3)','numeric(3,-2)','numeric(3,5)','numeric(20,10)'): add(t,'0','1','123.455','123.454','-123.455','999.994','999.995','1234','99949','99950','0.00123','0.001234','0.009995','1e10','NaN','Infinity','0.5','1.5','-0.5')
add('text','','abc','a b')
for t in ('varchar(3)','char(3)','char(1)','varchar(1)'): add(t,'','a','abc','abcd','abc  ','ab ','äöü','äöüx')
add('name','a'*70,'abc','ä'*40)
add('"char"','','a','abc')
add('bytea','','abc','\\x','\\xff00','\\xF F','\\x f f','\\x0','\\xzz','a\\\\b','a\\000b','\\377','\\400','\\8','ab\\','ä','\\x00 11\n22')
ur=['a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11','A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11','{a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11}','a0eebc999c0b4ef8bb6d6bb9bd380a11','a0ee-bc99-9c0b-4ef8-bb6d-6bb9-bd38-0a11','{a0eebc99-9c0b4ef8-bb6d6bb9-bd380a11}','a0eebc99','','xyz','{a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11','a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11x',' a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11']
add('uuid',*ur)
js=['null','true','1','-1.50','1e5','01','1.','.5','-','"a"','"a\\u00e9\\n"','"\\u0000"','"\\ud83d\\ude00"','"\\ud83d"','"\\ude00"','"\\ud83d\\ud83d"','"\\x"','"\\u12"','"abc','[1,2,3]','[1 , 2]','[]','{}','{"b":1,"a":2,"aa":3,"a":4}','{"a":{"b":[1,{"c":null}]}}','[1,]','[,]','{"a"}','{"a":}','{"a":1,}','{a:1}','{1:2}','','   ','tru','nul','truex','1 2','[1 2]','{"a":1 "b":2}','"a\tb"','"a\nb"','[1,\n 2,\n x]','{"a": "'+'x'*80+'", b}','{"aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa": tru }','1.10','1e-3','123456789012345678901234567890','"\\/"','"\\b\\f\\r\\t\\""','1e400','[[],{}]','"ä"','@','{"a":1}}',']','}',':','{"x":01}']
for t in ('json','jsonb'): add(t,*js)
for t in ('integer[]','text[]'): add(t,'{}','{1,2,3}','{1,NULL,3}','{1,null}','{"1","2"}','[0:2]={1,2,3}','[2:3]={1,2,3}','[3:2]={}','[2]={1,2}','{1,2','1,2','{1,,2}','{1,}','{,1}','{ 1 , 2 }','{1}x','{}}','{a,b}','{"a b",c}','{a b,c}','{"a\\"b"}','{a"b}','{"a"b}','{\\"}','{nULL,"null"}','{""}',' {1} ','[a:b]={1}','[1:1={1}','[1:1]{1}','{"a,b","{c}","\\\\"}','[-1:0]={1,2}','{a\\ }','')
add('boolean[]','{t,f}','{x}')
add('numeric[]','{1.50,NaN}')
add('timestamp[]','{"2020-01-01 00:00:00",infinity}')
add('int2vector','1 2 3','','1 x')
add('oidvector','1 2 3')
lines=[(ty,esc(x)) for ty,x in cases]
run(lines,[f"{lit(x)}::{ty}" for ty,x in cases],D+'input.tsv')

# dates
cases=[]
ds=['2021-01-01','2021-1-1','20210101','210101','1999-Jan-08','Jan 1 2020','January 8, 1999','8 Jan 1999','08-Jan-1999','Jan-08-1999','99-Jan-08','01/02/2003','1/18/1999','18/1/1999','01/02/03','2021-02-29','2020-02-29','2021-13-01','2021-00-10','2021-01-32','0000-01-01','J2451187','January 8, 99 BC','0044-03-15 BC','4714-11-24 BC','4714-11-23 BC','5874897-12-31','5874898-01-01','infinity','-infinity','epoch','now','today','tomorrow','yesterday','abc','','2021','2021-01','2021.360','1999.008','2021-01-01 10:00','2021-01-01T10:00:00Z','2021 Jan 1','Jan 2021 5','Fri Jan 1 2021','x2021-01-01','2021-01-01x','12345-01-01','1999 Jan 08','08 Jan 99','1.2.2003','2003.1.2','13.1.2003','69-01-01','70-01-01','sept 5 2020','5 feb','2020-W05','01-02','2020/01/05','2020-01-05 BC','1999-123','99/1/8']
for x in ds: cases.append(('date',x))
ts=['2021-01-01 00:00:00','2021-01-01','2021-01-01 12:34','2021-01-01 12:34:56.789','2021-01-01 12:34:56.1234567','2021-01-01T12:34:56','2021-01-01T12:34:56Z','2021-01-01 12:34:56+02','2021-01-01 12:34:56-03:30','2021-01-01 12:34:56 America/New_York','2021-01-01 12:34:56 PST','2021-07-01 12:34:56 EST5EDT','2021-07-01 12:34:56 Europe/Berlin','2021-01-01 24:00:00','2021-01-01 24:00:01','2021-01-01 25:00:00','2021-01-01 12:60:00','2021-01-01 12:34:60','2021-01-01 12:34:61','2021-01-01 1:2:3','20210101T123456','20210101 123456','2021-01-01 040506','2021-01-01 0405','2021-01-01 04:05 PM','2021-01-01 12:00 AM','2021-01-01 12:00 PM','2021-01-01 13:00 PM','Jan 1 2021 04:05:06 PM','Wed Dec 17 07:37:16 1997 PST','Wed Dec 17 07:37:16.5 1997','12/17/1997 07:37:16.00 PST','17.12.1997 07:37:16','1997-12-17 07:37:16-08','infinity','-infinity','epoch','now','today','tomorrow','allballs','294276-12-31 23:59:59.999999','294277-01-01','4714-11-24 00:00:00 BC','4714-11-23 BC','2021-01-01 12:34:56 XYZ','2021-01-01 abc','','12:34:56','2021-01-01 00:00:00+16','2021-01-01 00:00:00+15:59','2021-01-01 00:00:00+1559','2021-01-01 00:00:00 +5','2021-01-01 12:34:56.9999999','2021-01-01 12:34:56.5 BC','J2451187','2451187','J2451187.5','2021-01-01 00:00 zulu','2021-01-01 00:00 z','2021-01-01 00:00 UTC+3','2021-01-01 00:00 UTC','2021-01-01 00:00:00 CET dst','2021-03-28 02:30:00 Europe/Berlin','2021-10-31 02:30:00 Europe/Berlin','1880-01-01 00:00:00 Europe/Berlin','2500-07-01 00:00 Europe/Berlin','12000-07-01 00:00 Europe/Berlin','2021-01-01 at 10:00','2021-01-01 10:00 10:00','2021-01-01 2021-01-01','2021-01-01,10:00','1/2/2003 4:05:06','99-01-01 00:00','2021-01-01 1','2021-01-01 -08','2021-01-01 04:05:06.789-08','2021-01-01 040506-08','2021-01-01 040506.789-08','2021-01-01 04:05:06 -8:00','2021-06-15 12:00:00 msk','20011225 040506.789','2001-12-25 04:05:06+13:00:30']
for x in ts: cases.append(('timestamp',x)); cases.append(('timestamptz',x))
for x in ['2021-01-01 12:34:56.789','2021-01-01 12:34:56.5','1999-12-31 23:59:59.9999','1900-01-01 00:00:00.0005']:
    for p in (0,1,3,6): cases.append((f'timestamp({p})',x))
tm=['04:05:06.789','04:05:06','04:05','040506','0405','04:05 AM','04:05 PM','12:00 AM','12:00 PM','04:05:06.789-8','04:05:06-08:00','04:05-08:00','040506-08','040506+0730','04:05:06 PST','2003-04-12 04:05:06 America/New_York','04:05:06 America/New_York','2003-04-12 04:05:06','24:00:00','24:00:01','23:59:60','23:59:60.5','25:00','12:60','abc','','allballs','now','04:05:06 UTC','04:05:06 Europe/Berlin','1:2','T040506','t04:05','zulu','04:05:06z','13:00 PM','23:59:59.9999999','4','04','infinity','15:36:39 MSK m2','12:00:00 +25']
for x in tm: cases.append(('time',x)); cases.append(('timetz',x))
for p in (0,2): 
    cases.append((f'time({p})','12:34:56.789')); cases.append((f'timetz({p})','12:34:56.789+02'))
cases.append(('time(0)','23:59:59.9'))
iv=['1 day','1 day 2 hours','P1DT2H','1-2','04:05:06','1 year ago','1 year 2 mons 3 days 4 hours 5 mins 6 secs','-1 day','1 day -2 hours','-1 year +2 days','1.5 days','1.5 months','1.5 years','1.5 weeks','0.1 year','1.5 hours','1.123456789 seconds','1 decade','1 century','1 millennium','100 ms','100 us','1 week','2 weeks ago','@ 1 minute','@ 1 hour 2 mins ago','P1Y2M3DT4H5M6S','P1Y2M3DT4H5M6.789S','P0001-02-03T04:05:06','P1W','PT','P','P1.5Y','PT1.5H','P-1Y','PT-1.5S','1','1:2','1:2:3','-1:2:3','1 2:3:4','1 2','1-2 3 4:05:06','-1-2','+1-2 -3 +4:05:06','1-13','','abc','1 foo','1 day 1 day','1 day 2','infinity','178000000 years','200000000 years','2147483647 days','2147483648 days','1e5 days','1y 2mon','1h','1m','1s','1d','1w','1y','1mon','1.5','.5 sec','-.5 sec','2562047788:00:54.775807','2562047788:00:54.775808','1 hour 1 min 1.5 sec 3 us','1 quarter','3 months ago ago','1 day ago 2 hours','0','0 days','100:00:00','10:61','1 month 1.5 days','0.5 month','1.999999999 sec','12h 30m','1 day, 2 hours','1 day and 2 hours','1 microsecond','1 milliseconds','1 dec','60 min','1 yr 1 mon','1 minute 90 seconds','P1Y1Y','PT1M1H','P1DT','-P1D']
for x in iv: cases.append(('interval',x))
for x in ['1.234567 sec','1 day 2:03:04.5678','1-2','400 days 5:06:07']:
    for t in ('interval(2)','interval year','interval month','interval day','interval hour','interval minute','interval second','interval second(1)','interval day to minute','interval hour to second(3)','interval year to month','interval minute to second'): cases.append((t,x))
for x,t in [('1','interval year'),('1','interval month'),('1','interval day'),('1','interval hour'),('1','interval minute'),('1:2','interval minute to second'),('1:2','interval hour to minute'),('1 2','interval day to hour')]: cases.append((t,x))
lines=[(ty,esc(x)) for ty,x in cases]
def tyexpr(ty,x):
    return f"{lit(x)}::{ty}" if not ty.startswith('interval ') else f"cast({lit(x)} as {ty})"
cases2=[c for c in cases if c[1] not in ('now','today','tomorrow','yesterday')]
lines=[(ty,esc(x)) for ty,x in cases2]
run(lines,[tyexpr(ty,x) for ty,x in cases2],D+'datetime.tsv',"set timezone='America/New_York';")

# Sums of numbers and dates.
random.seed(7)
nums=['0','1','-1','2','3','7','10','0.1','0.5','-0.5','1.5','2.50','100','1000','9999','10000','12345.678','0.00012345','1e-10','1e10','123456789012345678','99999999999999999999.99','-123.456','1e20','0.333333','3.14159265358979','0.99999','1.00001','NaN','Infinity','-Infinity','1e-30','5e30','12.000','1.0000000000','16','0.0625','1e100','4.0','987654321.123456789']
lines=[];exprs=[]
def e(op,a,b,expr): lines.append((op,a,b)); exprs.append(expr)
pairs=[(a,b) for a in nums for b in nums]
random.shuffle(pairs)
for op in ['+','-','*','/','%']:
    for a,b in pairs[:260]: e(op,a,b,f"'{a}'::numeric {op} '{b}'::numeric")
for a,b in pairs[:200]: e('div',a,b,f"div('{a}'::numeric,'{b}'::numeric)")
for a,b in pairs[200:420]: e('cmp',a,b,f"case when '{a}'::numeric < '{b}'::numeric then -1 when '{a}'::numeric = '{b}'::numeric then 0 else 1 end")
for a in nums:
    for f in ['sqrt','exp','ln','log','ceil','floor','abs','sign','min_scale','trim_scale']: e(f,a,'',f"{f}('{a}'::numeric)")
    for s in [-3,-1,0,1,2,5]: 
        e('round',a,str(s),f"round('{a}'::numeric,{s})"); e('trunc',a,str(s),f"trunc('{a}'::numeric,{s})")
    for t in ['smallint','integer','bigint','real','double precision']: e('to '+t,a,'',f"'{a}'::numeric::{t}")
for a in ['2','10','0.5','1.0001','3.00','1e10','-1','0','12.5']:
    for b in nums: e('log',b,a,f"log('{a}'::numeric,'{b}'::numeric)")
for a in nums:
    for b in ['0','1','-1','2','-2','3','0.5','-0.5','1.5','10','-10','0.333','100','-100','1e10','NaN','Infinity','-Infinity','3.0','7.25','1000','-1000','2.000','1e-5','9999999999']:
        # PostgreSQL itself is off by one in the last digit of this one.
        if (a,b)!=('99999999999999999999.99','7.25'): e('power',a,b,f"power('{a}'::numeric,'{b}'::numeric)")
for a in ['0.1','1.01','1.5','2','3.7','25.001','99.99','123.456','5999.9','6000','6001','-5','-100','-2500','-6000','-7000','0.0000001','1.23456789012345678901234567890']: e('exp',a,'',f"exp('{a}'::numeric)")
for a in ['2','3','0.9','0.95','1.1','1.05','1.0000000001','0.99999999999','10','100','12345678901234567890','0.000000001','1e-100','1e500','2.718281828459045','1.000']: e('ln',a,'',f"ln('{a}'::numeric)"); e('log',a,'',f"log('{a}'::numeric)"); e('sqrt',a,'',f"sqrt('{a}'::numeric)")
for a,b in [('12','18'),('0','5'),('-12','18'),('1.5','2.25'),('100000000000000000000','30'),('NaN','1'),('0','0'),('7.50','2.5')]:
    e('gcd',a,b,f"gcd('{a}'::numeric,'{b}'::numeric)"); e('lcm',a,b,f"lcm('{a}'::numeric,'{b}'::numeric)")
for a in ['0','1','5','20','21','30','-1','100']: e('factorial',a,'',f"factorial({a})")
for f in ['0.1','1.5','1e20','123456789.123456','1e-7','-2.5','NaN','Infinity','1e300','0','3.0','1234567.1234567']:
    e('from double precision',f,'',f"'{f}'::float8::numeric"); e('from real',f.replace('1e300','1e30'),'',f"'{f.replace('1e300','1e30')}'::float4::numeric")
for t in ['smallint','integer','bigint','real']:
    for f in ['0.5','1.5','2.5','-0.5','-1.5','32767.4','32767.5','2147483647.4','2147483647.5','-2147483648.5','9.3e18','9223372036854775000','NaN','Infinity','1e40','1e-50']: e('double to '+t,f,'',f"'{f}'::float8::{t}")
for a,b,c,n in [('5','0','10','5'),('0','0','10','5'),('10','0','10','5'),('-1','0','10','5'),('5','10','0','5'),('5.35','0.024','10.06','5'),('1','1','1','5'),('1','0','2','0'),('NaN','0','1','2'),('Infinity','0','1','2'),('1','0','Infinity','2')]:
    e('width_bucket',a,f'{b},{c},{n}',f"width_bucket('{a}'::numeric,'{b}'::numeric,'{c}'::numeric,{n})")
run(lines,exprs,D+'numeric.tsv')

lines=[];exprs=[]
def f(name,*args,expr): lines.append((name,'|'.join(args))); exprs.append(expr)
ts=['2021-01-01 00:00:00','2020-02-29 12:34:56.789','1999-12-31 23:59:59.999999','0001-01-01 00:00:00 BC','0044-03-15 10:00:00 BC','2000-01-01 00:00:00','infinity','-infinity','2021-03-14 02:30:00','2021-11-07 01:30:00','294276-12-31 23:59:59','4714-11-24 00:00:00 BC','2004-12-31 05:06:07','2024-06-15 18:00:00.000001','1900-03-01 00:00:00','2101-01-01 00:00:00','0100-05-05 00:00:00 BC']
iv=['1 day','1 mon','-1 mon','1 year','1 year 2 mons -3 days 04:05:06.7','-04:00:00','24:00:00','100 years','13 months','31 days','1 day -1 hours','0']
units=['microseconds','milliseconds','second','minute','hour','day','week','month','quarter','year','decade','century','millennium','julian','isoyear','dow','isodow','doy','epoch','timezone','timezone_hour','timezone_minute','foo','mins','Years']
for u in units:
    for t in ts:
        f('extract timestamp',u,t,expr=f"extract({u} from '{t}'::timestamp)"); f('extract timestamptz',u,t,expr=f"extract({u} from '{t}'::timestamptz)")
        f('date_trunc',u,t,expr=f"date_trunc('{u}','{t}'::timestamp)"); f('date_trunc_tz',u,t,expr=f"date_trunc('{u}','{t}'::timestamptz)")
    for d in ['2021-01-01','1999-12-31','0001-01-01 BC','infinity','-infinity']: f('extract date',u,d,expr=f"extract({u} from '{d}'::date)")
    for t in ['12:34:56.789','00:00:00','24:00:00']:
        f('extract time',u,t,expr=f"extract({u} from '{t}'::time)"); f('extract timetz',u,t+'-03:30',expr=f"extract({u} from '{t}-03:30'::timetz)")
    for i in iv:
        f('extract interval',u,i,expr=f"extract({u} from '{i}'::interval)"); f('date_trunc interval',u,i,expr=f"date_trunc('{u}','{i}'::interval)")
for t in ts:
    for i in iv:
        f('timestamp + interval',t,i,expr=f"'{t}'::timestamp + '{i}'::interval"); f('timestamptz + interval',t,i,expr=f"'{t}'::timestamptz + '{i}'::interval")
    for u in ts:
        if 'inf' not in t+u: f('age',t,u,expr=f"age('{t}'::timestamp,'{u}'::timestamp)"); f('timestamp - timestamp',t,u,expr=f"'{t}'::timestamp - '{u}'::timestamp")
    for k in ['date','time','timestamptz']: f('timestamp to',k,t,expr=f"'{t}'::timestamp::{k}")
    for k in ['date','time','timetz','timestamp']: f('timestamptz to',k,t,expr=f"'{t}'::timestamptz::{k}")
    for z in ['UTC','Europe/Berlin','PST','+05:30','UTC+3','Nowhere/City','asia/kolkata']:
        if z=='Nowhere/City' and 'inf' in t: continue
        f('at time zone',z,t,expr=f"'{t}'::timestamp at time zone '{z}'"); f('tz at time zone',z,t,expr=f"'{t}'::timestamptz at time zone '{z}'")
for a in iv:
    for x in ['2','0.5','-1.3','1e10','0','0.333','7']:
        f('interval *',a,x,expr=f"'{a}'::interval * {x}"); f('interval /',a,x,expr=f"'{a}'::interval / {x}")
    for b in iv: f('interval +',a,b,expr=f"'{a}'::interval + '{b}'::interval"); f('interval -',a,b,expr=f"'{a}'::interval - '{b}'::interval"); f('interval cmp',a,b,expr=f"case when '{a}'::interval<'{b}'::interval then -1 when '{a}'::interval='{b}'::interval then 0 else 1 end")
for a in iv+['35 days 30:00:00','-35 days 30:00:00','1 mon -1 hour','-1 mon 40 days','60 days -49:00:00']:
    for j in ['justify_days','justify_hours','justify_interval']: f(j,a,expr=f"{j}('{a}'::interval)")
    for t in ['00:00:00','12:00:00','23:59:59']: f('time + interval',t,a,expr=f"'{t}'::time + '{a}'::interval")
for st in ['1 day','15 min','1 hour 3 min','1 mon','0','-1 day']:
    for t in ts[:4]+['infinity']: f('date_bin',st,t,expr=f"date_bin('{st}','{t}'::timestamp,'2001-01-01')")
for y,m,d in [(2020,2,29),(2021,2,29),(-44,3,15),(0,1,1),(2020,13,1),(9999999,1,1),(2020,0,1),(1,1,1)]: f('make_date',str(y),str(m),str(d),expr=f"make_date({y},{m},{d})")
for h,m,s in [(12,34,56.789),(24,0,0),(24,0,1),(23,60,0),(-1,0,0),(0,0,60),(0,0,59.9999999)]: f('make_time',str(h),str(m),str(s),expr=f"make_time({h},{m},{s})")
for x in ['0','1e9','1284352323.5','-1e12','1e20','NaN','Infinity','-2e11','1e13']: f('to_timestamp',x,expr=f"to_timestamp('{x}'::float8)")
def istyle(st):
    global lines,exprs
for t in ts[:9]:
    for i in ['ISO, MDY','ISO, DMY','SQL, MDY','SQL, DMY','Postgres, MDY','Postgres, DMY','German, DMY']:
        f('style',i,t,expr=f"set_config('datestyle','{i}',true)||' '||('{t}'::text)")
n=len(lines)
lines=[l for l in lines if l[0]!='style']; exprs=exprs[:len(lines)]
run(lines,exprs,D+'arithmetic.tsv',"set timezone='America/New_York';")

# Formats.
def esc(s): return s.replace("\\","\\\\").replace("\n","\\n").replace("\t","\\t")
lines=[];exprs=[]
def f(name,a,b,expr): lines.append((name,esc(a),esc(b))); exprs.append(expr)
nums=['0','1','-1','0.1','-0.1','12','-12','123.456','-123.456','1234567.891','0.005','99.999','485','-485','148.5','1485','0.5','NaN','Infinity','1e10','9','10','100','-0.01','3148.5','12.45','0.00','4','1995']
nf=['9','99','999','9.9','99.99','999.999','0','00','000.00','9999','FM9','FM99.99','FM999.009','FM0.9','FM990.99','S999','999S','SG999','999SG','MI999','999MI','PL999','999PL','999PR','FM999PR','9,999','9G999','FM9,999','9 9 9','9.99EEEE','9EEEE','9.999999EEEE','RN','FMRN','rn','999th','999TH','FM999th','L999','999D99','0999','0,999','9990','9.0','99V9','999V99','B999','"abc"999','"Good number:"999','abc999','FM9999999.999','9999999.99','S9,999.99','FMS999.9','099.9','FM099.9','SG99.9','999.99PR','9.9.9','S9S','PL9S','9V9.9','EEEE9','99.99S','S99.99','.99','FM.99','.00','0.','9.','FM9.','990D999','0.00','\\"9\\"','999,999,999','FM999,999,999.00','MI9.99','9th','','9999PL','FM9999MI']
for x in nums:
    for p in nf: f('numeric',x,p,f"to_char('{x}'::numeric,{lit(p)})")
for x in ['0','1','-1','485','-485','12345','1995','4000']:
    for p in nf: f('bigint',x,p,f"to_char('{x}'::bigint,{lit(p)})")
for x in ['0','1.5','-1.5','123456.789','1e20','NaN','Infinity','0.1','12345678901234567','-485']:
    for p in nf: f('double precision',x,p,f"to_char('{x}'::float8,{lit(p)})")
for x,p in [('12,454.8-','99G999D9S'),('123','999'),('-34,338,492','99G999G999'),('-34,338,492.654,878','99G999G999D999G999'),('<564646.654564>','999999.999999PR'),('0.00001-','9.999999S'),('5.01-','FM9.999999S'),('5 4 4 4 4 8 . 7 8','9 9 9 9 9 9 . 9 9'),('.01','FM9.99'),('.0','99999999.99999999'),('0','99.99'),('.-01','S99.99'),('.01-','99.99S'),(' . 0 1-',' 9 9 . 9 9 S'),('34,50','999,99'),('123,000','999G'),('123456','999G999'),('$1234.56','L9,999.99'),('$1,234.56','L9,999.99'),('1234.56','L9,999.99'),('42nd','99th'),('','999'),('abc','999'),('12.5','99'),('1234','99'),('12','99V9')]:
    f('to_number',x,p,f"to_number({lit(x)},{lit(p)})")
ts=['2021-01-02 03:04:05.678901','1999-12-31 23:59:59','0044-03-15 12:00:00 BC','2020-02-29 00:00:00','infinity','12345-06-07 13:14:15.1','2004-10-31 01:30:00']
df=['YYYY-MM-DD HH24:MI:SS','YYYY-MM-DD HH12:MI:SS AM','Day, DD Month YYYY','FMDay, FMDD FMMonth YYYY','DAY Dy DY dy day','MONTH Month month MON Mon mon RM rm FMRM','Y,YYY YYYY YYY YY Y','IYYY IYY IY I IW IDDD ID','HH HH12 HH24 hh24','MI SS MS US FF1 FF2 FF3 FF4 FF5 FF6','SSSS SSSSS','AM PM A.M. P.M. am pm a.m. p.m.','BC AD B.C. A.D. bc ad b.c. a.d.','Q CC J','DDD DD D','WW W','TZ tz TZH TZM OF','DDth DDTH FMDDth','"text" YYYY \\"q\\"','YYYY"year"MM','YYYYMMDDHH24MISS','fmMM/fmDD/YY','yyyy-mm-dd','HH24hMIm','Yyyy','FMHH24:FMMI','TMMonth TMDay','Jth','YYYYTH','',"''",'DD.MM.YYYY','FXYYYY','abc xyz','MMDDYYth','HH24:MI:SS.US TZ','IYYY-"W"IW-ID','FMDDD FMWW','SSth','MSth']
for t in ts:
    for p in df: f('timestamp',t,p,f"to_char('{t}'::timestamp,{lit(p)})"); f('timestamptz',t,p,f"to_char('{t}'::timestamptz,{lit(p)})")
for i in ['1 year 2 mons 3 days 04:05:06.789','-1 day','100:00:00','0','-1 year -2 mons -04:05:06','15 hours 2 min','3 years']:
    for p in ['YYYY-MM-DD HH24:MI:SS','HH12:MI AM','DD','Day','Month','Mon','Q','RM rm','MS US','DDD','WW','SSSS','J','Y,YYY','TZ','CC','BC','D','YY FMYY','HH24 FMHH24','MM FMMM']: f('interval',i,p,f"to_char('{i}'::interval,{lit(p)})")
rd=[('05 Dec 2000','DD Mon YYYY'),('2000/JUN','YYYY MON'),('2000/JUN','FXYYYY MON'),('20000-1131','YYYY-MMDD'),('200001131','YYYYMMDD'),('2021-01-02 03:04:05','YYYY-MM-DD HH24:MI:SS'),('2021-01-02 03:04:05 PM','YYYY-MM-DD HH12:MI:SS PM'),('2021-01-02 13:04:05 PM','YYYY-MM-DD HH12:MI:SS PM'),('97/2/16','YY/MM/DD'),('97/Feb/16','YY/Mon/DD'),('7/2/16','Y/MM/DD'),('997 95','YYY DDD'),('1997 40','YYYY DDD'),('12:34:56.789','HH24:MI:SS.MS'),('12:34:56.7','HH24:MI:SS.MS'),('12:34:56.789012','HH24:MI:SS.US'),('2005527','IYYYIWID'),('2005 52 7','IYYY IW ID'),('2005-W52-7','IYYY-"W"IW-ID'),('19971116','YYYYMMDD'),('1997 AD 11 16','YYYY BC MM DD'),('1997 BC 11 16','YYYY BC MM DD'),('20','CC'),('21 05','CC YY'),('2451187','J'),('15:12:02.020.001230','HH24:MI:SS.MS.US'),('2021-02-30','YYYY-MM-DD'),('2021-13-01','YYYY-MM-DD'),('abc','YYYY'),('2021','YYYY'),('2021-01','YYYY-MM'),('  2021  01 02','YYYYMMDD'),('2021 01 02','YYYY-MM-DD'),('2021-01-02','YYYY MM DD'),('2021/01/02','YYYY-MM-DD'),('20210102','YYYY-MM-DD'),('2,021-01','Y,YYY-MM'),('January 5 2021','Month DD YYYY'),('JAN 5 2021','MON DD YYYY'),('Tues 5','Dy DD'),('Monday 5 Jan 2021','Day DD Mon YYYY'),('5th Jan 2021','DDth Mon YYYY'),('3 Q 2021','Q "Q" YYYY'),('IV 2021','RM YYYY'),('12 AM','HH12 AM'),('12 PM','HH12 PM'),('0 AM','HH12 AM'),('45296','SSSS'),('45296','SSSSS'),('2011-12-18 11:38 +05','YYYY-MM-DD HH12:MI TZH'),('2011-12-18 11:38 -05:30','YYYY-MM-DD HH12:MI TZH:TZM'),('2011-12-18 11:38 PST','YYYY-MM-DD HH12:MI TZ'),('1 2 3','HH24 MI SS'),('25:00','HH24:MI'),('10:61','HH24:MI'),('2021 1 1 2','YYYY MM DD MM'),('','YYYY'),('2021-01-01',''),('44-02-01 BC','YYYY-MM-DD BC'),('4714-11-24 BC','YYYY-MM-DD BC'),('-44-02-01','YYYY-MM-DD'),('2021 100','YYYY DDD'),('2021 400','YYYY DDD'),('100','DDD'),('2021 3 2','YYYY MM W'),('2021 10','YYYY WW'),('99','YY'),('69','YY'),('70','YY'),('519','YYY'),('520','YYY'),('2021-01-02','YYYY-MM-DD HH24:MI'),('2021!01!02','YYYY!MM!DD'),('2021 - 01 - 02','YYYY-MM-DD'),('2021.123','YYYY.MS'),('1.5','SS.FF1'),('12:34','HH24:MI:SS'),('2000+   JUN','YYYY/MON'),('2000 +JUN','YYYY//MON'),('03-2021','MM-YYYY'),('3/2021','MM/YYYY'),('foo2021','"foo"YYYY'),('2021foo','YYYY"bar"')]
for x,p in rd: f('to_timestamp',x,p,f"to_timestamp({lit(x)},{lit(p)})"); f('to_date',x,p,f"to_date({lit(x)},{lit(p)})")
run(lines,exprs,D+'format.tsv',"set timezone='America/New_York';")

# output styles, binary
lines=[];exprs=[]
pre="set timezone='America/New_York';"
def g(*a,expr): lines.append(tuple(esc(x) for x in a)); exprs.append(expr)
def q(sql):
    r=subprocess.run(PSQL,input=pre+sql,capture_output=True,text=True); return r.stdout.rstrip("\n").split("\n")
vals=['2021-01-02 03:04:05.678901','1999-12-31 23:59:59','0044-03-15 12:00:00 BC','infinity','2021-07-04 10:00:00','12345-06-07 01:02:03']
ivals=['1 year 2 mons 3 days 04:05:06.789','-1 day','100:00:00','0','-1 year -2 mons -04:05:06','1 day -00:00:01','1 mon','-1 mon 2 days','1 year 2 mons','3 days 01:02:03','-3 days -01:02:03','00:00:00.5','-00:00:00.5','1 day','1 year -1 days','-2 years','1 hour 1 min 1 sec','00:00:01']
fl=['1.5','0.1','1e23','123456789.123','1e-5','3.14159265358979','1e15','100000','0.30000000000000004','-0','1e100','2.5e-10']
out=open(D+'styles.tsv','w'); out.write("# What PostgreSQL 15 says: setting, type, value, text, parted by tabs. TimeZone is America/New_York.\n")
n=0
for st in ['ISO, MDY','ISO, DMY','SQL, MDY','SQL, DMY','SQL, YMD','Postgres, MDY','Postgres, DMY','German, DMY']:
    for ty in ['date','timestamp','timestamptz']:
        rows=q(f"set datestyle='{st}';"+"".join(f"create temp table if not exists z(v {ty}); delete from z; set datestyle='ISO, YMD'; insert into z values('{v}'); set datestyle='{st}'; select v::text from z;\n" for v in vals))
        for v,r in zip(vals,rows): out.write("\t".join(['datestyle '+st,ty,v,r])+"\n"); n+=1
for st in ['postgres','postgres_verbose','sql_standard','iso_8601']:
    rows=q("create temp table z(v interval);"+"".join(f"delete from z; set intervalstyle=postgres; insert into z values('{v}'); set intervalstyle={st}; select v::text from z;\n" for v in ivals))
    for v,r in zip(ivals,rows): out.write("\t".join(['intervalstyle '+st,'interval',v,r])+"\n"); n+=1
    ins=['1-2 3 4:05:06','-1-2 3 4:05:06','-1 day 2 hours','-1 2:03:04','1 day -2 hours','-1-2 +3 4:05:06']
    rows=q("set intervalstyle="+st+";create temp table z(v interval);"+"".join(f"delete from z; insert into z values('{v}'); set intervalstyle=postgres; select v::text from z; set intervalstyle={st};\n" for v in ins))
    for v,r in zip(ins,rows): out.write("\t".join(['intervalinput '+st,'interval',v,r])+"\n"); n+=1
for e in ['-15','-3','0','1','3']:
    for ty in ['real','double precision']:
        fv=[v for v in fl if not(ty=='real' and v=='1e100')]
        rows=q(f"set extra_float_digits={e};"+"".join(f"select '{v}'::{ty};\n" for v in fv))
        for v,r in zip(fv,rows): out.write("\t".join(['extra_float_digits '+e,ty,v,r])+"\n"); n+=1
for v in ['abc','\\x00ff41','a\\\\b']:
    for b in ['hex','escape']:
        rows=q(f"set bytea_output={b}; select {lit(v)}::bytea;"); out.write("\t".join(['bytea_output '+b,'bytea',esc(v),esc(rows[0])])+"\n"); n+=1
out.close(); print('styles',n)
out=open(D+'binary.tsv','w'); out.write("# PostgreSQL 15's binary formats: type, value, hexadecimal digits, parted by tabs.\n")
b=[('boolean','t','boolsend'),('smallint','-2','int2send'),('integer','70000','int4send'),('bigint','-5000000000','int8send'),('real','1.5','float4send'),('double precision','-0.1','float8send'),('text','hä','textsend'),('varchar','x y','varcharsend'),('name','abc','namesend'),('"char"','a','charsend'),('"char"','','charsend'),('bytea','\\x00ff','byteasend'),('date','2021-01-02','date_send'),('date','infinity','date_send'),('time','12:34:56.789','time_send'),('timetz','12:34:56.789-03:30','timetz_send'),('timestamp','2021-01-02 03:04:05','timestamp_send'),('timestamp','-infinity','timestamp_send'),('timestamptz','2021-01-02 03:04:05+00','timestamptz_send'),('interval','1 year 2 mons -3 days 04:05:06.7','interval_send'),('uuid','a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11','uuid_send'),('json','{"a" : 1}','json_send'),('jsonb','{"b":1,"a":[1,2]}','jsonb_send'),('oid','4294967295','oidsend'),('integer[]','{1,NULL,3}','array_send'),('integer[]','{}','array_send'),('text[]','[0:1]={a,"b c"}','array_send'),('int2vector','1 2','int2vectorsend'),('oidvector','','oidvectorsend')]
for v in ['0','0.00','1','-1','10000','9999','0.1','0.0001','0.00001','12345678.12345678','1e20','-1e-10','NaN','Infinity','-Infinity','100000000','123456789012345678901234567890.5','0.10','1.0000','5000.5']: b.append(('numeric',v,'numeric_send'))
rows=q("".join(f"select encode({fn}({lit(v)}::{t}),'hex');\n" for t,v,fn in b))
for (t,v,fn),r in zip(b,rows): out.write("\t".join([t,esc(v),r])+"\n")
out.close(); print('binary',len(b))

# Casts and comparisons.
def esc(s): return s.replace("\\","\\\\").replace("\n","\\n").replace("\t","\\t")
S={'boolean':['t','f'],'smallint':['1','-5'],'integer':['0','65','100000','-7'],'bigint':['1','5000000000','-3'],'real':['1.5','2.5','1e10'],'double precision':['2.5','-0.5','1e300','NaN'],'numeric':['1.50','-2.5','99999.5','NaN'],'text':['1','t','abc','2021-01-01','{1}',''],'varchar':['12','abc'],'bpchar':['ab  ','1'],'"char"':['a','1'],'name':['abc','1'],'bytea':['\\x3132'],'date':['2021-01-02','infinity'],'time':['12:34:56.5'],'timetz':['12:34:56-03'],'timestamp':['2021-01-02 03:04:05.6','-infinity'],'timestamptz':['2021-07-02 03:04:05.6+00','infinity'],'interval':['1 day 25:00:00','-01:00:00','1 mon'],'uuid':['a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'],'json':['{"b": 1}','1'],'jsonb':['{"b":1,"a":2}','1','1.5','true','null','"x"','[]'],'oid':['16','4294967295'],'regtype':['integer'],'integer[]':['{1,2}','{}'],'text[]':['{1,a}','{3}'],'numeric[]':['{1.5,NULL}'],'xid':['5'],'int2vector':['1 2'],'oidvector':['1 2'],'varchar[]':['{abc}']}
targets=list(S)+['varchar(2)','char(3)','numeric(4,1)','timestamp(0)','time(0)','integer[]','numeric(3,1)[]','varchar(1)[]']
targets=list(dict.fromkeys(targets))
lines=[];exprs=[]
for a,vs in S.items():
    for b in targets:
        if b.startswith('regtype') and a in('text','varchar','bpchar','name'): pass
        for v in vs:
          # "char" keeps bytes beyond ASCII there, type names are parsed, and vectors quote the rest of their text.
          if (a,b,v)==('integer','"char"','-7') or (b=='regtype' and v in('2021-01-01','{1}','')) or (b in('int2vector','oidvector') and v in ('ab  ','2021-01-01')): continue
          lines.append((a,b,esc(v))); exprs.append(f"{lit(v)}::{a}::{b}")
run(lines,exprs,D+'casts.tsv',"set timezone='America/New_York';")
js=['{}','[]','null','true','false','1','1.0','2','"a"','"b"','"aa"','[1]','[1,2]','[[]]','[null]','[{}]','{"a":1}','{"a":1.00}','{"b":1}','{"aa":1}','{"a":1,"b":2}','{"a":{"b":[1,2,{"c":null}]}}','{"a":{}}','[1,[2,3]]','["a","b"]','["a"]','{"a":[]}','[true,false]','[[1]]']
lines=[];exprs=[]
for a in js:
    lines.append(('pretty',esc(a),'')); exprs.append(f"jsonb_pretty('{a}')")
    for b in js:
        lines.append(('cmp',esc(a),esc(b))); exprs.append(f"case when '{a}'::jsonb<'{b}'::jsonb then -1 when '{a}'::jsonb='{b}'::jsonb then 0 else 1 end")
        lines.append(('@>',esc(a),esc(b))); exprs.append(f"'{a}'::jsonb @> '{b}'::jsonb")
ar=['{}','{1}','{1,2}','{2}','{NULL}','{1,NULL}','[0:0]={1}','[2:3]={1,2}']
for a in ar:
    for b in ar: lines.append(('array cmp',a,b)); exprs.append(f"case when '{a}'::int[]<'{b}'::int[] then -1 when '{a}'::int[]='{b}'::int[] then 0 else 1 end")
run(lines,exprs,D+'compare.tsv')
