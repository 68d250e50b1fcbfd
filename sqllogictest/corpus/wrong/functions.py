"""Functions and operators with arguments that they do not take."""

from kind import Kind, cross

DOMAINS = r"""
select 1::`int2 | int4 | int8 | numeric | float4 | float8 | money` `/ | %` 0
select `32767::int2 | 2147483647 | 9223372036854775807 | 1e308::float8 | 3e38::float4` `+ | *` `32767::int2
    | 1e308::float8`
select `- | @ | abs`(`(-32768)::int2 | (-2147483648)::int4 | (-9223372036854775808)::int8`)
select (`1e19 | 'NaN' | 'Infinity' | -1e19`)::`numeric | float8`::`int2 | int4 | int8`
select `sqrt | ln | log | log10`(`-1 | 0 | '-Infinity'`::`float8 | numeric`)
select `asin | acos | asind | acosd | atanh | acosh | sin | cos | tan | cot | sind | exp`(`-2 | 1e5
    | 'Infinity'`::float8)
select power(`0, -1 | -1, 0.5 | 10, 1e10`::`float8 | numeric`)
select `log(1, 2) | log(0, 2) | log(2, -1) | factorial(-1) | factorial(100000) | div(1, 0) | mod(1, 0) | exp(1e10)
    | gcd(-2147483648, 0) | lcm(2147483647, 2147483646) | setseed(2) | width_bucket(1, 0, 0, 1)
    | width_bucket(1, 0, 1, 0) | width_bucket('NaN', 0, 1.0, 1) | width_bucket(1, 0, 'Infinity'::float8, 1)
    | generate_series(1, 2, 0) | generate_series(1.0, 'NaN') | generate_series(now(), now(), '0')
    | 1e300::float8::float4 | 1e-300::float8::float4`
select `chr(0) | chr(-1) | chr(55296) | chr(1114112) | substr('a', 1, -1) | substring('a'::bytea, 1, -1)
    | split_part('a', ',', 0) | repeat('ab', 1073741824) | lpad('a', 2147483647) | overlay('a' placing 'b' from 0)
    | get_byte('a', 1) | get_bit('a'::bytea, 8) | set_byte('a', -1, 0) | set_bit('a'::bytea, 0, 2) | get_bit(b'1', 1)
    | set_bit(b'1', 0, 2) | b'1' & b'10' | b'1' # b'10' | encode('a', 'x') | decode('a', 'x') | decode('a', 'hex')
    | decode('zz', 'hex') | decode('!', 'base64') | decode('a', 'base64') | decode('\', 'escape')
    | convert_from('\xff', 'UTF8') | convert_from('a', 'x') | convert_to('€', 'LATIN1') | convert_to('a', 'x')
    | unistr('\12') | unistr('\d800') | unistr('\+110000') | parse_ident('a.') | parse_ident('1a')
    | parse_ident('"a') | 'ab' like 'a\' | 'a' like 'a' escape 'ab' | 'a' similar to 'a' escape 'ab'
    | 'a' similar to '(' | to_ascii('a')`
select format(`'%' | '%z' | '%s %s' | '%0$s' | '%2$s' | '%1$' | '%*s' | '%I' | '%-' | '%99999999999s'`, null)
select `regexp_match | regexp_like | regexp_split_to_array | regexp_count | substring`('a', '`( | ) | [a | a{2,1}
    | a{256} | * | a** | \ | [z-a] | [[:x:]] | \1 | (?z) | (?<a) | \q`')
select `regexp_match | regexp_like | regexp_split_to_array | regexp_matches`('a', 'a', '`z | g | 1`')
select `regexp_count | regexp_instr | regexp_substr`('a', 'a', `0 | -1 | 1, 0`)
select make_date(`2023, 2, 29 | 2024, 13, 1 | 0, 1, 1 | 2024, 1, 0 | 9999999, 1, 1`)
select make_time(`25, 0, 0 | 1, 60, 0 | 1, 1, 61 | -1, 0, 0`)
select `make_timestamp | make_timestamptz`(`2023, 2, 29, 0, 0, 0 | 2024, 1, 1, 25, 0, 0 | 300000, 1, 1, 0, 0, 0`)
select `to_date | to_timestamp`(`'x', 'YYYY' | '2024-13', 'YYYY-MM' | '2023-02-29', 'YYYY-MM-DD' | 'Foo', 'Mon'
    | 'Foo', 'Day' | '25', 'HH24' | '13', 'HH12' | '61', 'MI' | '1 2', 'MM MM' | '2024 1', 'IYYY MM'
    | '367 2024', 'DDD YYYY' | '1', 'DDD' | 'UTC', 'TZ' | '1 xx', 'HH AM' | '99999999999', 'YYYY' | 'Z', 'RM'`)
select `to_char(1, | to_number('1',` '`9.9.9 | S9S | 9V9.9 | 9PR9 | 9EEEE9 | S9MI | 9EEEEEEEE | FM9EEEE`')
select `now() | localtimestamp | current_time` at time zone `'Mars/Base' | '' | interval '1 month'
    | interval '1 day'`
select `date '5874897-12-31' + 1 | date '4714-11-24 BC' - 1 | date 'infinity' - date 'today'
    | date '300000-01-01'::timestamp | timestamp '294276-12-31' + '1 year' | timestamp 'infinity' - localtimestamp
    | interval '1 day' / 0 | to_timestamp(1e20) | interval '1 day' * 1e20 | interval '1 day' * 'NaN'
    | interval '2147483647 days' + '1 day' | to_timestamp('NaN'::float8) | date_bin('1 month', now(), now())
    | date_bin('0', now(), now()) | date_trunc('day', now(), 'Mars/Base') | to_char(interval '1 day', 'Day')
    | justify_hours('2147483647 days 48 hours')`
select `array[1] || array[[[1]]] | array[[1, 2]] || array[[1]] | array_append(array[[1]], 1)
    | array_prepend(1, array[[1]]) | array[array[1], array[1, 2]] | array[] | array_fill(1, array[-1])
    | array_fill(1, null) | array_fill(1, array[null::int]) | array_fill(1, array[1], array[1, 1])
    | array_fill(1, array[1, 1, 1, 1, 1, 1, 1]) | array_position(array[[1]], 1) | array_positions(array[[1]], 1)
    | array_position(array[1], 1, null) | array_remove(array[[1]], 1) | trim_array(array[1], 2)
    | trim_array(array[1], -1) | width_bucket(1, array[[1]]) | width_bucket(1, array[1, null])
    | array_length('{1}', 1)`
select array_agg(x) from (values (array[1]), (`null | '{}' | '{1,2}' | '{{1}}'`)) v (x)
select `int4range | int8range | numrange`(`2, 1 | 1, 2, 'x' | 1, 2, '[[' | 1, 2, null`)
select `int4range | int8range | numrange`(1, 9) `+ '[15,16)' | - '[3,4)'`
select `json | jsonb`_`array_length | array_elements | array_elements_text | each | each_text | object_keys`('`1 | []
    | {} | null`')
select `json | jsonb`_`build_object('a') | build_object(null, 1) | build_object(array[1], 1) | object('{a}')
    | object('{a}', '{1,2}') | object('{{a,b,c}}') | object('{null,1}') | object_agg(null::text, 1)
    | populate_record(null::record, '{}') | to_record('{}')`
select * from `json | jsonb`_`to_record | to_recordset`('`1 | [1] | {"a":"x"} | [{"a":"x"}]
    | {"b":1}`') r (a int, b int[])
select `jsonb_set | jsonb_insert`(`'1', '{a}' | '[]', '{a}' | '{"a":1}', '{null}' | '{"a":1}', '{a}'
    | '{}', '{{a}}'`, '1')
select '`1 | {} | [1]`'::jsonb `- 'a' | - 0 | #- '{a}'`
select '`"a" | {} | [] | true | 1e30`'::jsonb::`int | numeric | bool | float8`
select jsonb_path_query('{"a": [1, "x"]}', '`strict $.b | strict $[0] | strict $.a[5] | $.a + 1 | $.a[0] / 0
    | -$.a[1] | $x | $.a[1].abs() | $.a[1].double() | $.a[0].keyvalue() | $.a[1].datetime() | $.a["x"]
    | strict $.size() | strict $.a.*`')
select `set_masklen(inet '1.2.3.4', 33) | inet '1.2.3.4' & '::1' | inet '255.255.255.255' + 1
    | inet '::1' - inet '1.2.3.4' | inet_merge('1.2.3.4', '::1') | point '(1,1)' / point '(0,0)'
    | polygon(1, circle '<(0,0),1>') | '[(0,0),(1,1)]'::path::polygon | setweight('a', 'x') | ts_filter('a', '{x}')
    | array_to_tsvector('{null}') | ts_rank('{1}', 'a', 'a') | to_tsquery('a b') | to_tsvector('nothing', 'a')
    | ts_headline('a', 'a'::tsquery, 'x=1') | tsquery_phrase('a', 'b', -1) | xmlcomment('--')
    | xmlparse(document 'a') | xpath('', '<a/>') | xmlpi(name xml) | xmlelement(name a, xmlattributes(1))`
select `ntile(0) | ntile(-1) | nth_value(1, 0) | nth_value(1, -1)` over ()
select `percentile_cont | percentile_disc`(`-1 | 1.5 | 'NaN'::float8 | array[2]`) within group (order by 1)
select `nextval | currval | current_setting | pg_relation_size | pg_size_bytes`('nothing')
select `lastval() | set_config('nothing', '1', false) | set_config(null, '1', false) | pg_notify('', 'a')
    | pg_size_bytes('1 x') | lo_get(1) | lo_unlink(1) | lo_close(0) | pg_get_serial_sequence('pg_class', 'x')
    | nextval('pg_class') | pg_has_role('x', 'usage')`
select has_`table | schema | database | function | sequence | type | language`_privilege(`'nothing', 'usage'
    | 'public', 'x'`)
"""

FIELDS = """
select extract(`x | timezone | dow | hour | day` from `current_date | localtime | interval '1 day'`)
select `date_part | date_trunc`('`x | | timezone | dow | epoch | julian | week`', `localtimestamp
    | interval '1 day'`)
"""

CALLS = """
select `NAME`(`ARGUMENTS`)
"""
NAMES = """abs | round | length | lower | substr | replace | left | concat_ws | md5 | now | age | date_trunc
    | to_char | random | array_length | array_to_string | unnest | generate_series | jsonb_set | to_json
    | row_to_json | count | sum | string_agg | array_agg | row_number | lag | rank | mode | coalesce | nullif | least
    | trim | position | pg_typeof | nothing | no.thing"""
ARGUMENTS = """ | * | null | true | 1, 2, 3, 4, 5 | '1', '2' | point '(1,1)', 1 | x => 1 | distinct 1 | 1 order by 1
    | variadic array[1] | x => 1, 2 | x => 1, x => 2"""

KINDS = [
    Kind("arguments", "Arguments for which a function has no result.", cross(DOMAINS + FIELDS)),
    Kind("calls", "Calls that fit no function.", cross(CALLS, NAME=NAMES, ARGUMENTS=ARGUMENTS)),
]
