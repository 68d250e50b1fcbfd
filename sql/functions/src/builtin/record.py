#!/usr/bin/env python3
"""Writes the tables of this folder from PostgreSQL's catalogs, for the types that `../types.rs` names.

Usage: record.py DATABASE_URL    Run it after adding a type, and look at the difference.
"""
import pathlib
import re
import subprocess
import sys

HERE = pathlib.Path(__file__).parent
# What functions here take and answer instead of types that do not exist here: pg_node_tree, aclitem, aclitem[].
STAND_INS = {"194": "25", "1033": "25", "1034": "1009"}


def known_types():
    """OIDs of the types and array types in the table of types."""
    text = (HERE.parent / "types.rs").read_text()
    found = re.findall(r'^    \w+ = (\d+), "\w+", .*?, (\d+);$', text, re.M)
    return sorted({int(oid) for pair in found for oid in pair} - {0})


def ask(url, sql):
    """Rows of a query, which has no tabs or line feeds in its values."""
    run = subprocess.run(["psql", "-X", "-q", "-A", "-t", "-F", "\t", "-v", "ON_ERROR_STOP=1", url, "-c", sql],
                         stdout=subprocess.PIPE, text=True, check=True)
    return [line.split("\t") for line in run.stdout.splitlines()]


def with_stand_ins(function, types):
    """A function's row with types that exist here in the columns of types."""
    swap = lambda field: " ".join(oid if int(oid) in types else STAND_INS.get(oid, oid) for oid in field.split(" ") if oid)
    return [swap(field) if at in (13, 14, 15) else field for at, field in enumerate(function)]


def write(name, rows):
    (HERE / name).write_text("".join("\t".join(row) + "\n" for row in rows))


def main():
    url = sys.argv[1]
    known = known_types()
    types = ",".join(map(str, known))
    here = f"in ({types})"
    mentioned = f"in ({types}, {', '.join(STAND_INS)}, 269, 325)"

    write("types.tsv", ask(url, f"""
        select oid, typlen, typbyval, typtype, typcategory, typispreferred, typdelim, typsubscript::oid, typinput::oid,
            typoutput::oid, typreceive::oid, typsend::oid, typmodin::oid, typmodout::oid, typanalyze::oid, typalign,
            typstorage, typcollation
        from pg_type where oid {here} order by oid"""))
    write("ranges.tsv", ask(url, f"""
        select rngtypid, rngsubtype, rngmultitypid, rngcollation, rngsubopc, rngcanonical::oid, rngsubdiff::oid
        from pg_range where rngtypid {here} order by 1"""))
    write("casts.tsv", ask(url, f"""
        select oid, castsource, casttarget, castfunc, castcontext, castmethod from pg_cast
        where castsource {here} and casttarget {here} order by 1"""))
    write("operators.tsv", ask(url, f"""
        select oid, oprname, oprkind, oprcanmerge, oprcanhash, oprleft, oprright, oprresult, oprcom, oprnegate,
            oprcode::oid, oprrest::oid, oprjoin::oid
        from pg_operator where (oprleft = 0 or oprleft {here}) and oprright {here} and oprresult {here} order by 1"""))
    # Indexes of every method can be declared, so all have their classes.
    write("operator_classes.tsv", ask(url, f"""
        select oid, opcmethod, opcname, opcfamily, opcintype, opcdefault, opckeytype from pg_opclass
        where opcintype {here} order by 1"""))
    write("operator_families.tsv", ask(url, f"""
        select oid, opfmethod, opfname from pg_opfamily
        where oid in (select opcfamily from pg_opclass where opcintype {here}) order by 1"""))
    # Exclusion constraints go by the operators of every method.
    write("family_operators.tsv", ask(url, f"""
        select oid, amopfamily, amoplefttype, amoprighttype, amopstrategy, amoppurpose, amopopr, amopmethod,
            amopsortfamily
        from pg_amop where oid < 16384 and amoplefttype {here} and amoprighttype {here} order by 1"""))
    # What indexes do is what B-trees do: functions of the others are not shown.
    families = f"select opcfamily from pg_opclass where opcmethod = 403 and opcintype {here}"
    supports = f"amprocfamily in ({families}) and amproclefttype {here} and amprocrighttype {here}"
    write("family_functions.tsv", ask(url, f"""
        select oid, amprocfamily, amproclefttype, amprocrighttype, amprocnum, amproc::oid from pg_amproc
        where {supports} order by 1"""))
    steps = ["aggtransfn", "aggfinalfn", "aggcombinefn", "aggserialfn", "aggdeserialfn", "aggmtransfn",
             "aggminvtransfn", "aggmfinalfn"]
    write("aggregates.tsv", ask(url, f"""
        select aggfnoid::oid, aggkind, aggnumdirectargs, {", ".join(step + "::oid" for step in steps)}, aggfinalextra,
            aggmfinalextra, aggfinalmodify, aggmfinalmodify, aggsortop, aggtranstype, aggtransspace, aggmtranstype,
            aggmtransspace, agginitval
        from pg_aggregate a join pg_proc p on p.oid = a.aggfnoid
        where prorettype {here} and proargtypes::oid[] <@ array[{types}]::oid[] order by 1"""))

    # What the rows above refer to exists as long as they do.
    support = f"""
        select unnest(array[typinput, typoutput, typreceive, typsend, typmodin, typmodout, typanalyze,
            typsubscript]::oid[]) from pg_type where oid {here}
        union select unnest(array[{", ".join(steps)}]::oid[]) from pg_aggregate a join pg_proc p on p.oid = a.aggfnoid
            where prorettype {here} and proargtypes::oid[] <@ array[{types}]::oid[]
        union select unnest(array[oprcode, oprrest, oprjoin]::oid[]) from pg_operator
            where (oprleft = 0 or oprleft {here}) and oprright {here} and oprresult {here}
        union select castfunc from pg_cast where castsource {here} and casttarget {here}
        union select amproc::oid from pg_amproc where {supports}
        union select unnest(array[rngcanonical, rngsubdiff]::oid[]) from pg_range where rngtypid {here}
        union select oid from pg_proc where proname like 'RI_FKey%'
        union select unnest(array[prsstart, prstoken, prsend, prsheadline, prslextype]::oid[]) from pg_ts_parser
        union select unnest(array[tmplinit, tmpllexize]::oid[]) from pg_ts_template
        union select amhandler::oid from pg_am where amname in ('heap', 'btree')
        union select prosupport::oid from pg_proc where prorettype {here}"""
    # Of handlers of access methods only the names matter.
    one_line = "replace(replace({}, E'\\n', ' '), E'\\t', ' ')"
    functions = ask(url, f"""
        select p.oid, proname, prolang, procost, prorows, provariadic, prokind, proleakproof, proisstrict, proretset,
            provolatile, proparallel, pronargdefaults, prorettype, proargtypes, array_to_string(proallargtypes, ' '),
            array_to_string(proargmodes, ''), array_to_string(proargnames, ' '), {one_line.format("prosrc")},
            case when p.oid in ({support}) then 's' end, prosupport::oid,
            (select string_agg(pg_get_function_arg_default(p.oid, at::int), '|' order by at)
                from generate_series(1, 100) at where pg_get_function_arg_default(p.oid, at::int) is not null)
        from pg_proc p where p.oid < 16384 and prorettype {mentioned}
            and not exists (select from unnest(proargtypes::oid[]) arg where arg not {mentioned}) order by 1""")
    write("functions.tsv", [with_stand_ins(function, known) for function in functions])
    # Of what is above, and of the few things of other kinds that exist here.
    described = ",".join(function[0] for function in functions)
    write("descriptions.tsv", ask(url, f"""
        select classoid, objoid, description from pg_description where objsubid = 0 and objoid < 16384 and case classoid
            when 'pg_proc'::regclass then objoid in ({described})
            when 'pg_operator'::regclass then objoid in (select oid from pg_operator
                where (oprleft = 0 or oprleft {here}) and oprright {here} and oprresult {here})
            when 'pg_type'::regclass then objoid {here}
            when 'pg_collation'::regclass then objoid < 12342
            when 'pg_namespace'::regclass then objoid <> 2200
            else classoid in ('pg_am'::regclass, 'pg_extension'::regclass, 'pg_language'::regclass, 'pg_ts_config'::regclass,
                'pg_ts_dict'::regclass, 'pg_ts_parser'::regclass, 'pg_ts_template'::regclass) end order by 1, 2"""))


main()
