//! What stands below a relation's columns: keys, constraints, triggers, relatives.
//!
//! Each query answers headings and lines; lines without heading stand alone. `{}` is the relation's OID.

use super::describe::Relation;

/// One part of the description.
struct Part {
    /// Kinds of relations that can have it.
    kinds: &'static str,
    wanted: Wanted,
    query: &'static str,
}

enum Wanted {
    Always,
    /// With `+` only.
    More,
    /// Without `+` only, where it says more.
    Less,
}

/// The queries for a relation, in the order of their answers.
pub(super) fn queries(relation: &Relation, shows_more: bool) -> impl Iterator<Item = String> {
    let is_wanted = move |part: &&Part| match part.wanted {
        Wanted::Always => true,
        Wanted::More => shows_more,
        Wanted::Less => !shows_more,
    };
    let fitting = PARTS.iter().filter(|part| relation.is_one_of(part.kinds)).filter(is_wanted);
    fitting.map(|part| part.query.replace("{}", &relation.oid))
}

static PARTS: [Part; 26] = [
    Part {
        kinds: "S",
        wanted: Wanted::Always,
        query: "SELECT '', CASE d.deptype WHEN 'a' THEN 'Owned by: ' ELSE 'Sequence for identity column: ' END \
            || pg_catalog.quote_ident(n.nspname) || '.' || pg_catalog.quote_ident(c.relname) || '.' || pg_catalog.quote_ident(a.attname) \
            FROM pg_catalog.pg_class c JOIN pg_catalog.pg_depend d ON c.oid = d.refobjid \
            JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace \
            JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND a.attnum = d.refobjsubid \
            WHERE d.classid = 'pg_catalog.pg_class'::pg_catalog.regclass AND d.refclassid = 'pg_catalog.pg_class'::pg_catalog.regclass \
            AND d.objid = {} AND d.deptype IN ('a', 'i')",
    },
    Part {
        kinds: "rpfiI",
        wanted: Wanted::Always,
        query: "SELECT '', 'Partition of: ' || i.inhparent::pg_catalog.regclass || ' ' \
            || COALESCE(pg_catalog.pg_get_expr(c.relpartbound, c.oid), '') || CASE WHEN i.inhdetachpending THEN ' DETACH PENDING' ELSE '' END \
            FROM pg_catalog.pg_class c JOIN pg_catalog.pg_inherits i ON i.inhrelid = c.oid WHERE c.oid = {} AND c.relispartition",
    },
    Part {
        kinds: "rpfiI",
        wanted: Wanted::More,
        query: "SELECT '', COALESCE('Partition constraint: ' || pg_catalog.pg_get_partition_constraintdef(c.oid), 'No partition constraint') \
            FROM pg_catalog.pg_class c WHERE c.oid = {} AND c.relispartition",
    },
    Part {
        kinds: "p",
        wanted: Wanted::Always,
        query: "SELECT '', 'Partition key: ' || pg_catalog.pg_get_partkeydef({})",
    },
    Part {
        kinds: "t",
        wanted: Wanted::Always,
        query: "SELECT '', 'Owning table: \"' || n.nspname || '.' || c.relname || '\"' FROM pg_catalog.pg_class c \
            JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.reltoastrelid = {}",
    },
    Part {
        kinds: "iI",
        wanted: Wanted::Always,
        query: "SELECT '', CASE WHEN i.indisprimary THEN 'primary key, ' WHEN i.indisunique THEN 'unique' \
            || CASE WHEN i.indnullsnotdistinct THEN ' nulls not distinct, ' ELSE ', ' END ELSE '' END \
            || m.amname || ', for table \"' || n.nspname || '.' || t.relname || '\"' \
            || COALESCE(', predicate (' || pg_catalog.pg_get_expr(i.indpred, i.indrelid, true) || ')', '') \
            || CASE WHEN i.indisclustered THEN ', clustered' ELSE '' END || CASE WHEN i.indisvalid THEN '' ELSE ', invalid' END \
            || CASE WHEN k.condeferrable THEN ', deferrable' ELSE '' END || CASE WHEN k.condeferred THEN ', initially deferred' ELSE '' END \
            || CASE WHEN i.indisreplident THEN ', replica identity' ELSE '' END \
            FROM pg_catalog.pg_index i JOIN pg_catalog.pg_class c ON c.oid = i.indexrelid JOIN pg_catalog.pg_class t ON t.oid = i.indrelid \
            JOIN pg_catalog.pg_namespace n ON n.oid = t.relnamespace JOIN pg_catalog.pg_am m ON m.oid = c.relam \
            LEFT JOIN pg_catalog.pg_constraint k ON k.conindid = i.indexrelid AND k.contype IN ('p', 'u', 'x') WHERE i.indexrelid = {}",
    },
    Part {
        kinds: "rmfpt",
        wanted: Wanted::Always,
        query: "SELECT 'Indexes:', '\"' || c.relname || '\"' || CASE WHEN k.contype = 'x' THEN ' ' || pg_catalog.pg_get_constraintdef(k.oid, true) \
            ELSE CASE WHEN i.indisprimary THEN ' PRIMARY KEY,' WHEN i.indisunique AND k.contype = 'u' THEN ' UNIQUE CONSTRAINT,' \
            WHEN i.indisunique THEN ' UNIQUE,' ELSE '' END \
            || pg_catalog.regexp_replace(pg_catalog.pg_get_indexdef(i.indexrelid, 0, true), '^.*? USING', '') \
            || CASE WHEN k.condeferrable THEN ' DEFERRABLE' ELSE '' END || CASE WHEN k.condeferred THEN ' INITIALLY DEFERRED' ELSE '' END END \
            || CASE WHEN i.indisclustered THEN ' CLUSTER' ELSE '' END || CASE WHEN i.indisvalid THEN '' ELSE ' INVALID' END \
            || CASE WHEN i.indisreplident THEN ' REPLICA IDENTITY' ELSE '' END \
            FROM pg_catalog.pg_index i JOIN pg_catalog.pg_class c ON c.oid = i.indexrelid \
            LEFT JOIN pg_catalog.pg_constraint k ON k.conrelid = i.indrelid AND k.conindid = i.indexrelid AND k.contype IN ('p', 'u', 'x') \
            WHERE i.indrelid = {} ORDER BY i.indisprimary DESC, c.relname",
    },
    Part {
        kinds: "rmfp",
        wanted: Wanted::Always,
        query: "SELECT 'Check constraints:', '\"' || conname || '\" ' || pg_catalog.pg_get_constraintdef(oid, true) \
            FROM pg_catalog.pg_constraint WHERE conrelid = {} AND contype = 'c' ORDER BY conname",
    },
    Part {
        kinds: "rmfp",
        wanted: Wanted::Always,
        query: "SELECT 'Foreign-key constraints:', CASE WHEN conrelid = {} THEN '' ELSE 'TABLE \"' || conrelid::pg_catalog.regclass || '\" CONSTRAINT ' END \
            || '\"' || conname || '\" ' || pg_catalog.pg_get_constraintdef(oid, true) FROM pg_catalog.pg_constraint \
            WHERE conrelid IN (SELECT pg_catalog.pg_partition_ancestors({}) UNION ALL VALUES ({}::pg_catalog.regclass)) \
            AND contype = 'f' AND conparentid = 0 ORDER BY conrelid = {} DESC, conname",
    },
    Part {
        kinds: "rmfp",
        wanted: Wanted::Always,
        query: "SELECT 'Referenced by:', 'TABLE \"' || conrelid::pg_catalog.regclass || '\" CONSTRAINT \"' || conname || '\" ' \
            || pg_catalog.pg_get_constraintdef(oid, true) FROM pg_catalog.pg_constraint \
            WHERE confrelid IN (SELECT pg_catalog.pg_partition_ancestors({}) UNION ALL VALUES ({}::pg_catalog.regclass)) \
            AND contype = 'f' AND conparentid = 0 ORDER BY conname",
    },
    Part {
        kinds: "rp",
        wanted: Wanted::Always,
        query: "SELECT '', 'Policies (' || CASE WHEN c.relforcerowsecurity THEN 'forced ' ELSE '' END || 'row security enabled): (none)' \
            FROM pg_catalog.pg_class c WHERE c.oid = {} AND c.relrowsecurity \
            AND NOT EXISTS (SELECT 1 FROM pg_catalog.pg_policy p WHERE p.polrelid = c.oid)",
    },
    Part {
        kinds: "rp",
        wanted: Wanted::Always,
        query: "SELECT 'Policies' || CASE WHEN NOT c.relrowsecurity THEN ' (row security disabled)' \
            WHEN c.relforcerowsecurity THEN ' (forced row security enabled)' ELSE '' END || ':', \
            'POLICY \"' || p.polname || '\"' || CASE WHEN p.polpermissive THEN '' ELSE ' AS RESTRICTIVE' END \
            || CASE p.polcmd WHEN 'r' THEN ' FOR SELECT' WHEN 'a' THEN ' FOR INSERT' WHEN 'w' THEN ' FOR UPDATE' WHEN 'd' THEN ' FOR DELETE' ELSE '' END \
            || CASE WHEN p.polroles <> '{0}' THEN E'\\n      TO ' || pg_catalog.array_to_string(ARRAY(SELECT r.rolname \
            FROM pg_catalog.pg_roles r WHERE r.oid = ANY (p.polroles) ORDER BY 1), ',') ELSE '' END \
            || COALESCE(E'\\n      USING (' || pg_catalog.pg_get_expr(p.polqual, p.polrelid) || ')', '') \
            || COALESCE(E'\\n      WITH CHECK (' || pg_catalog.pg_get_expr(p.polwithcheck, p.polrelid) || ')', '') \
            FROM pg_catalog.pg_policy p JOIN pg_catalog.pg_class c ON c.oid = p.polrelid WHERE p.polrelid = {} ORDER BY p.polname",
    },
    Part {
        kinds: "rmfp",
        wanted: Wanted::Always,
        query: "SELECT 'Statistics objects:', '\"' || stxnamespace::pg_catalog.regnamespace || '.' || stxname || '\"' \
            || CASE WHEN 'd' = ANY (stxkind) AND 'f' = ANY (stxkind) AND 'm' = ANY (stxkind) THEN '' \
            ELSE COALESCE(' (' || NULLIF(pg_catalog.concat_ws(', ', CASE WHEN 'd' = ANY (stxkind) THEN 'ndistinct' END, \
            CASE WHEN 'f' = ANY (stxkind) THEN 'dependencies' END, CASE WHEN 'm' = ANY (stxkind) THEN 'mcv' END), '') || ')', '') END \
            || ' ON ' || pg_catalog.pg_get_statisticsobjdef_columns(oid) || ' FROM ' || stxrelid::pg_catalog.regclass \
            || CASE WHEN stxstattarget <> -1 THEN '; STATISTICS ' || stxstattarget ELSE '' END \
            FROM pg_catalog.pg_statistic_ext WHERE stxrelid = {} ORDER BY stxnamespace::pg_catalog.regnamespace::pg_catalog.text, stxname",
    },
    Part {
        kinds: "rmfp",
        wanted: Wanted::Always,
        query: "SELECT CASE ev_enabled WHEN 'D' THEN 'Disabled rules:' WHEN 'A' THEN 'Rules firing always:' \
            WHEN 'R' THEN 'Rules firing on replica only:' ELSE 'Rules:' END, pg_catalog.substr(pg_catalog.pg_get_ruledef(oid, true), 13) \
            FROM pg_catalog.pg_rewrite WHERE ev_class = {} AND rulename <> '_RETURN' \
            ORDER BY pg_catalog.strpos('ODAR', ev_enabled::pg_catalog.text), rulename",
    },
    Part {
        kinds: "vm",
        wanted: Wanted::More,
        query: "SELECT '', E'View definition:\\n' || pg_catalog.pg_get_viewdef({}::pg_catalog.oid, true)",
    },
    Part {
        kinds: "v",
        wanted: Wanted::More,
        query: "SELECT '', E'Rules:\\n ' || pg_catalog.string_agg(pg_catalog.substr(pg_catalog.pg_get_ruledef(oid, true), 13), E'\\n ' ORDER BY rulename) \
            FROM pg_catalog.pg_rewrite WHERE ev_class = {} AND rulename <> '_RETURN'",
    },
    Part {
        kinds: "rpfv",
        wanted: Wanted::Always,
        query: "SELECT CASE WHEN t.tgenabled = 'D' AND t.tgisinternal THEN 'Disabled internal triggers:' \
            WHEN t.tgenabled = 'D' THEN 'Disabled user triggers:' WHEN t.tgenabled = 'A' THEN 'Triggers firing always:' \
            WHEN t.tgenabled = 'R' THEN 'Triggers firing on replica only:' ELSE 'Triggers:' END, \
            pg_catalog.regexp_replace(pg_catalog.pg_get_triggerdef(t.oid, true), '^.*? TRIGGER ', '') \
            || CASE WHEN t.tgparentid = 0 THEN '' ELSE COALESCE(', ON TABLE ' || (SELECT u.tgrelid::pg_catalog.regclass \
            FROM pg_catalog.pg_trigger AS u, pg_catalog.pg_partition_ancestors(t.tgrelid) WITH ORDINALITY AS a(relid, depth) \
            WHERE u.tgname = t.tgname AND u.tgrelid = a.relid AND u.tgparentid = 0 ORDER BY a.depth LIMIT 1), '') END \
            FROM pg_catalog.pg_trigger t WHERE t.tgrelid = {} AND (NOT t.tgisinternal OR t.tgenabled = 'D') \
            ORDER BY pg_catalog.strpos('ODAR', t.tgenabled::pg_catalog.text), t.tgisinternal, t.tgname",
    },
    Part {
        kinds: "f",
        wanted: Wanted::Always,
        query: "SELECT '', 'Server: ' || s.srvname || COALESCE(E'\\nFDW options: (' || pg_catalog.array_to_string(ARRAY(SELECT \
            pg_catalog.quote_ident(option_name) || ' ' || pg_catalog.quote_literal(option_value) \
            FROM pg_catalog.pg_options_to_table(f.ftoptions)), ', ') || ')', '') \
            FROM pg_catalog.pg_foreign_table f JOIN pg_catalog.pg_foreign_server s ON s.oid = f.ftserver WHERE f.ftrelid = {}",
    },
    Part {
        kinds: "rfp",
        wanted: Wanted::Always,
        query: "SELECT '', 'Inherits: ' || pg_catalog.string_agg(i.inhparent::pg_catalog.regclass::pg_catalog.text, E',\\n          ' ORDER BY i.inhseqno) \
            FROM pg_catalog.pg_inherits i JOIN pg_catalog.pg_class c ON c.oid = i.inhparent \
            WHERE i.inhrelid = {} AND c.relkind NOT IN ('p', 'I')",
    },
    Part {
        kinds: "rfpI",
        wanted: Wanted::Less,
        query: "SELECT '', CASE WHEN c.relkind IN ('p', 'I') THEN 'Number of partitions: ' ELSE 'Number of child tables: ' END || s.n \
            || CASE WHEN s.n > 0 THEN ' (Use \\d+ to list them.)' ELSE '' END FROM pg_catalog.pg_class c, \
            (SELECT pg_catalog.count(*) AS n FROM pg_catalog.pg_inherits i WHERE i.inhparent = {}) s \
            WHERE c.oid = {} AND (s.n > 0 OR c.relkind IN ('p', 'I'))",
    },
    Part {
        kinds: "rfpI",
        wanted: Wanted::More,
        query: "SELECT '', CASE WHEN c.relkind NOT IN ('p', 'I') THEN 'Child tables: ' || s.children \
            ELSE COALESCE('Partitions: ' || s.partitions, 'Number of partitions: 0') END FROM pg_catalog.pg_class c, \
            (SELECT pg_catalog.string_agg(p.part, E',\\n              ' ORDER BY p.is_default, p.name) AS children, \
            pg_catalog.string_agg(p.part, E',\\n            ' ORDER BY p.is_default, p.name) AS partitions FROM \
            (SELECT k.oid::pg_catalog.regclass::pg_catalog.text AS name, \
            COALESCE(pg_catalog.pg_get_expr(k.relpartbound, k.oid), '') = 'DEFAULT' AS is_default, \
            k.oid::pg_catalog.regclass::pg_catalog.text || COALESCE(' ' || pg_catalog.pg_get_expr(k.relpartbound, k.oid), '') \
            || CASE WHEN k.relkind IN ('p', 'I') THEN ', PARTITIONED' ELSE '' END \
            || CASE WHEN i.inhdetachpending THEN ' (DETACH PENDING)' ELSE '' END AS part \
            FROM pg_catalog.pg_inherits i JOIN pg_catalog.pg_class k ON k.oid = i.inhrelid WHERE i.inhparent = {}) p) s WHERE c.oid = {}",
    },
    Part {
        kinds: "rfp",
        wanted: Wanted::Always,
        query: "SELECT '', 'Typed table of type: ' || c.reloftype::pg_catalog.regtype FROM pg_catalog.pg_class c WHERE c.oid = {} AND c.reloftype <> 0",
    },
    Part {
        kinds: "rm",
        wanted: Wanted::More,
        query: "SELECT '', 'Replica Identity: ' || CASE c.relreplident WHEN 'f' THEN 'FULL' WHEN 'n' THEN 'NOTHING' ELSE '???' END \
            FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = {} AND c.relreplident <> 'i' \
            AND c.relreplident <> CASE WHEN n.nspname = 'pg_catalog' THEN 'n' ELSE 'd' END",
    },
    Part {
        kinds: "rmpfIt",
        wanted: Wanted::Always,
        query: "SELECT '', 'Tablespace: \"' || t.spcname || '\"' FROM pg_catalog.pg_class c \
            JOIN pg_catalog.pg_tablespace t ON t.oid = c.reltablespace WHERE c.oid = {} AND c.relkind <> 'f' AND t.spcname <> 'pg_global'",
    },
    Part {
        kinds: "rmpIt",
        wanted: Wanted::More,
        query: "SELECT '', 'Access method: ' || m.amname FROM pg_catalog.pg_class c JOIN pg_catalog.pg_am m ON m.oid = c.relam WHERE c.oid = {}",
    },
    Part {
        kinds: "rmpfIitv",
        wanted: Wanted::More,
        query: "SELECT '', 'Options: ' || pg_catalog.array_to_string(c.reloptions, ', ') FROM pg_catalog.pg_class c \
            WHERE c.oid = {} AND c.reloptions IS NOT NULL",
    },
];
