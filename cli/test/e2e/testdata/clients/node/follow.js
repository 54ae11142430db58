// Counts through Sentinel until it is killed: follow.js LIBRARY HOST:PORT... See ../README.md.
'use strict'

const { setTimeout: sleep } = require('node:timers/promises')
const { Queue, Worker } = require('bullmq')
const Redis = require('ioredis')

const [library, ...addresses] = process.argv.slice(2)
const sentinels = addresses.map((address) => address.split(':')).map(([host, port]) => ({ host, port: Number(port) }))
const connection = { sentinels, name: 'default', username: 'shop', password: 'secret' }
const report = (err) => console.error(err.message)

async function count(send) {
  for (let n = 1; ; n++) {
    await send(n).catch((err) => console.log('failed', n, err.message))
    await sleep(library === 'BullMQ' ? 200 : 50) // a job makes dozens of changes
  }
}

const client = new Redis(connection).on('error', report)
const increment = (n) => client.incr(`${library}:${n}`).then(() => console.log('ok', n))
if (library === 'ioredis') {
  count(increment)
} else {
  const queue = new Queue('{jobs}', { connection, streams: { events: { maxLen: 100 } } }).on('error', report)
  new Worker('{jobs}', (job) => increment(job.data.n), { connection }).on('error', report)
  count((n) => queue.add('count', { n }, { removeOnComplete: true }))
}
