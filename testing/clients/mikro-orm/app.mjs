// MikroORM: a schema from entities in which it finds nothing left to change, then upserts, joined loading and both kinds of locks.
import assert from 'node:assert/strict'
import { EntitySchema, LockMode, MikroORM, OptimisticLockError } from '@mikro-orm/postgresql'

const id = { type: 'number', primary: true }
const Tag = new EntitySchema({ name: 'Tag', properties: { id, name: { type: 'string', unique: true } } })
const Task = new EntitySchema({
  name: 'Task',
  properties: {
    id,
    state: { enum: true, items: ['open', 'done'], nativeEnumName: 'state', default: 'open' },
    hours: { type: 'number', check: 'hours >= 0' },
    notes: { type: 'json', nullable: true },
    version: { type: 'number', version: true },
    tags: { kind: 'm:n', entity: () => Tag },
  },
})
const { PGHOST: host, PGPORT, PGUSER: user, PGDATABASE: dbName } = process.env
const orm = await MikroORM.init({ host, port: Number(PGPORT), user, dbName, entities: [Tag, Task] })
await orm.schema.update()
assert.equal(await orm.schema.getUpdateSchemaSQL({ wrap: false }), '')

const em = orm.em.fork()
await orm.em.fork().upsert(Tag, { name: 'home' })
await orm.em.fork().upsertMany(Tag, [{ name: 'home' }, { name: 'soon' }])
const tags = await em.findAll(Tag)
for (const hours of [0, 1, 2]) em.create(Task, { hours, tags, notes: { room: { floor: hours } } })
await em.flush()
const page = { populate: ['tags'], strategy: 'joined', orderBy: { hours: 'desc' }, limit: 1 }
const [[longest], count] = await orm.em.fork().findAndCount(Task, { notes: { room: { floor: { $gt: 0 } } }, tags: { name: 'soon' } }, page)
assert.deepEqual([longest.hours, longest.tags.length, count], [2, 2, 2])

const work = () => orm.em.fork().transactional(async own => {
  (await own.findOneOrFail(Task, 1, { lockMode: LockMode.PESSIMISTIC_WRITE })).hours += 1
})
await Promise.all(Array.from({ length: 8 }, work))
assert.equal((await orm.em.fork().findOneOrFail(Task, 1)).hours, 8)
em.getReference(Task, 1).state = 'done'
await assert.rejects(em.flush(), OptimisticLockError)
await orm.schema.drop()
await orm.close()
