// BullMQ: a worker takes jobs: a result, a delayed one, one that fails once, a parent that waits for its children.
'use strict'

const assert = require('node:assert').strict
const { FlowProducer, Queue, QueueEvents, Worker } = require('bullmq')

const [host, port] = process.env.ADDRESS.split(':')
const connection = { host, port: Number(port) }

async function main() {
  const queue = new Queue('sums', { connection })
  const events = new QueueEvents('sums', { connection })
  await events.waitUntilReady()
  const worker = new Worker('sums', async (job) => {
    await job.updateProgress(50)
    if (job.name === 'second time' && job.attemptsMade === 0) throw new Error('as it should')
    const children = Object.values(await job.getChildrenValues())
    return [...(job.data.numbers || []), ...children].reduce((a, b) => a + b, 0)
  }, { connection, concurrency: 4, autorun: false })
  const flows = new FlowProducer({ connection })

  const began = Date.now()
  const delayed = await queue.add('sum', { numbers: [4, 5] }, { delay: 1000, priority: 2 })
  assert.equal(await delayed.getState(), 'delayed')
  worker.run() // after that check, because on a slow machine the delay may be over
  const sum = await queue.add('sum', { numbers: [1, 2, 3] })
  const retried = await queue.add('second time', { numbers: [7] }, { attempts: 2, backoff: 10 })
  const { job: parent } = await flows.add({
    name: 'sum', queueName: 'sums', data: { numbers: [1] },
    children: [10, 20].map((n) => ({ name: 'sum', queueName: 'sums', data: { numbers: [n] } })),
  })
  const results = await Promise.all([sum, retried, parent, delayed].map((job) => job.waitUntilFinished(events, 60_000)))
  assert.deepEqual(results, [6, 7, 31, 9])
  assert(Date.now() - began >= 1000, 'the delayed job came early')
  assert.equal((await queue.getJobCounts('completed')).completed, 6)

  await worker.close()
  await queue.obliterate()
  assert.equal(await queue.count(), 0)
  await Promise.all([queue.close(), events.close(), flows.close()])
}

main()
