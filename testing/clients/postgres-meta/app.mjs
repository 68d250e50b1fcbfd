// postgres-meta, which is behind Supabase's table editor: creates, lists, changes and drops each kind of object.
import assert from 'node:assert/strict'
import { PostgresMeta } from '@supabase/postgres-meta'

const { PGUSER, PGHOST, PGPORT, PGDATABASE } = process.env
const meta = new PostgresMeta({ connectionString: `postgresql://${PGUSER}@${PGHOST}:${PGPORT}/${PGDATABASE}`, max: 1 })

async function ok(call) {
  const { data, error } = await call
  assert.equal(error, null, error?.message)
  return data
}
const names = async (kind) => (await ok(kind.list({ includedSchemas: ['club'] }))).map(({ name }) => name).sort()

const schema = await ok(meta.schemas.create({ name: 'club' }))
const table = await ok(meta.tables.create({ schema: 'club', name: 'members', comment: 'Who has paid' }))
const column = (definition) => ok(meta.columns.create({ table_id: table.id, ...definition }))
assert.equal((await column({ name: 'id', type: 'int8', is_identity: true, is_primary_key: true })).identity_generation, 'BY DEFAULT')
const nick = await column({ name: 'nick', type: 'text', is_unique: true, default_value: 'new', check: "nick <> ''" })
assert.deepEqual([nick.is_unique, nick.default_value, nick.check], [true, "'new'::text", "nick <> ''::text"])
const alias = await ok(meta.columns.update(nick.id, { name: 'alias', type: 'varchar', is_nullable: false, is_unique: false }))
assert.deepEqual([alias.name, alias.format, alias.is_nullable, alias.is_unique], ['alias', 'varchar', false, false])
assert.equal((await ok(meta.tables.update(table.id, { rls_enabled: true, replica_identity: 'FULL' }))).replica_identity, 'FULL')

await ok(meta.query(`
  create type club.level as enum ('guest', 'full');
  create table club.fees (member bigint references club.members, level club.level);
  create view club.payers as select member from club.fees;
  create materialized view club.totals as select count(*) from club.fees`))
const routine = { schema: 'club', name: 'pass', definition: 'begin return new; end', return_type: 'trigger', language: 'plpgsql' }
assert.equal((await ok(meta.functions.create(routine))).return_type, 'trigger')
const on = { schema: 'club', table: 'members' }
const when = { activation: 'BEFORE', events: ['INSERT'], orientation: 'ROW' }
const trigger = await ok(meta.triggers.create({ ...on, ...when, name: 'pass', function_schema: 'club', function_name: 'pass' }))
assert.deepEqual(trigger.events, ['INSERT'])
assert.equal((await ok(meta.policies.create({ ...on, name: 'own', definition: 'id > 0' }))).definition, '(id > 0)')
const publication = await ok(meta.publications.create({ name: 'news', publish_insert: true, tables: ['club.members'] }))
assert.equal(publication.tables[0].name, 'members')
const role = await ok(meta.roles.create({ name: 'club_clerk', can_login: true, connection_limit: 3 }))
const [granted] = await ok(meta.tablePrivileges.grant([{ relation_id: table.id, grantee: role.name, privilege_type: 'SELECT' }]))
assert.ok(granted.privileges.some(({ grantee }) => grantee === role.name))

// It lists ShardDB's system tables as it would those of an extension.
assert.deepEqual((await ok(meta.tables.list({ excludedSchemas: ['pg_sharddb'] }))).map(({ name }) => name).sort(), ['fees', 'members'])
assert.deepEqual(await names(meta.views), ['payers'])
assert.deepEqual(await names(meta.materializedViews), ['totals'])
assert.deepEqual(await names(meta.foreignTables), [])
assert.deepEqual(await names(meta.functions), ['pass'])
assert.deepEqual((await ok(meta.types.list({ includedSchemas: ['club'] })))[0].enums, ['guest', 'full'])
assert.equal((await ok(meta.indexes.list({ includedSchemas: ['club'] }))).length, 1)
assert.ok((await ok(meta.relationships.list())).some((key) => key.relation === 'fees' && key.referenced_relation === 'members'))
assert.ok((await ok(meta.columnPrivileges.list({ includedSchemas: ['club'] }))).some((each) => each.column_name === 'alias'))
assert.ok((await names(meta.extensions)).includes('pgcrypto'))
assert.ok((await names(meta.config)).includes('work_mem'))
assert.ok((await ok(meta.version.retrieve())).version_number >= 150000)

await ok(meta.publications.remove(publication.id))
await ok(meta.triggers.remove(trigger.id, {}))
await ok(meta.columns.remove(alias.id))
await ok(meta.schemas.remove(schema.id, { cascade: true }))
await ok(meta.roles.remove(role.id))
await meta.end()
