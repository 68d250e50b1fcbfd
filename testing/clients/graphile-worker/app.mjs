// Graphile Worker: its migrations, then two runners with four workers each. Every job must be done once.
import assert from 'node:assert/strict'
import { setTimeout } from 'node:timers/promises'
import { Logger, makeWorkerUtils, run } from 'graphile-worker'
import pg from 'pg'

const JOBS = 200
const pgPool = new pg.Pool({ max: 12 })
pgPool.on('error', error => assert.fail(error))
const complaints = []
const logger = new Logger(() => (level, message) => {
  if (level === 'error' && !message.includes('first try')) complaints.push(message)
})

const utils = await makeWorkerUtils({ pgPool, logger })
await utils.migrate()
await pgPool.query('create table done (n int primary key, attempts int)')
const taskList = {
  async note({ n }, { job, query }) {
    if (n === 0 && job.attempts === 1) throw new Error('first try')
    await query('insert into done values ($1, $2)', [n, job.attempts])
  },
}
// A job with a key replaces the one that has it.
await utils.addJob('note', { n: -1 }, { jobKey: 'only' })
await utils.addJob('note', { n: 0 }, { jobKey: 'only' })
const runners = await Promise.all([1, 2].map(() => run({ pgPool, logger, taskList, concurrency: 4, noHandleSignals: true })))
for (let n = 1; n < JOBS; n++) await utils.addJob('note', { n }, n % 10 ? {} : { queueName: 'serial' })

while (!complaints.length && (await pgPool.query('select from graphile_worker.jobs')).rowCount) await setTimeout(200)
await Promise.all(runners.map(runner => runner.stop()))
assert.deepEqual(complaints, [])
const { rows } = await pgPool.query('select count(*)::int as jobs, min(n), sum(attempts)::int as attempts from done')
assert.deepEqual(rows, [{ jobs: JOBS, min: 0, attempts: JOBS + 1 }])
await utils.release()
await pgPool.end()
