// pg-boss: two instances install its partitioned schema at once and work off a queue. Then retries, policies and maintenance.
import assert from 'node:assert/strict'
import { setTimeout } from 'node:timers/promises'
import { PgBoss } from 'pg-boss'

const JOBS = 200
const { PGHOST: host, PGPORT, PGUSER: user, PGDATABASE: database } = process.env
const bosses = [1, 2].map(() => new PgBoss({ host, port: Number(PGPORT), user, database }))
for (const boss of bosses) boss.on('error', error => assert.fail(error))
await Promise.all(bosses.map(boss => boss.start()))
const [boss] = bosses

await boss.createQueue('mail')
await boss.insert('mail', Array.from({ length: JOBS }, (_, n) => ({ data: { n } })))
const done = []
for (const worker of [...bosses, ...bosses]) {
  await worker.work('mail', { batchSize: 5, pollingIntervalSeconds: 0.5 }, async jobs => done.push(...jobs.map(job => job.data.n)))
}
while ((await boss.findJobs('mail')).some(job => job.state !== 'completed')) await setTimeout(200)
assert.deepEqual([done.length, new Set(done).size], [JOBS, JOBS])

await boss.createQueue('dead')
await boss.createQueue('fragile', { retryLimit: 1, deadLetter: 'dead' })
const id = await boss.send('fragile', { n: 1 })
for (const state of ['retry', 'failed']) {
  assert.equal((await boss.fetch('fragile'))[0].id, id)
  await boss.fail('fragile', id)
  assert.equal((await boss.getJobById('fragile', id)).state, state)
}
assert.deepEqual((await boss.fetch('dead'))[0].data, { n: 1 })

await boss.createQueue('single', { policy: 'short' })
const sent = await Promise.all(bosses.map(sender => sender.send('single', {})))
assert.equal(sent.filter(Boolean).length, 1)

await boss.schedule('mail', '0 3 * * *')
assert.equal((await boss.getSchedules()).length, 1)
await boss.supervise()
await boss.deleteQueuedJobs('single')
await boss.deleteQueue('single')
await Promise.all(bosses.map(stopped => stopped.stop()))
