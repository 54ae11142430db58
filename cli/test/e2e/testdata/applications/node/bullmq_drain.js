// BullMQ: a queue of 20,000 jobs is drained. One script removes them all, thousands with each command.
'use strict'

const assert = require('node:assert').strict
const { Queue } = require('bullmq')

const [host, port] = process.env.ADDRESS.split(':')
const hour = 3_600_000

async function main() {
  const queue = new Queue('backlog', { connection: { host, port: Number(port) } })
  const ids = []
  for (const [opts, thousands] of [[{}, 6], [{ priority: 3 }, 6], [{ delay: hour }, 8]]) {
    for (let i = 0; i < thousands; i++) {
      const jobs = await queue.addBulk(Array.from({ length: 1000 }, (_, n) => ({ name: 'mail', data: { n }, opts })))
      ids.push(jobs[0].id, jobs.at(-1).id)
    }
  }
  const counts = () => queue.getJobCounts('wait', 'prioritized', 'delayed')
  const stored = async () => (await Promise.all(ids.map((id) => queue.getJob(id)))).filter(Boolean).length
  assert.deepEqual(await counts(), { wait: 6000, prioritized: 6000, delayed: 8000 })
  assert.equal(await stored(), ids.length)

  await queue.drain(true)
  assert.deepEqual(await counts(), { wait: 0, prioritized: 0, delayed: 0 })
  assert.equal(await stored(), 0)

  await queue.obliterate()
  await queue.close()
}

main()
