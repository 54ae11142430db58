// Adds jobs, or works on them, until it is killed: queue.js add|work HOST:PORT. See ../README.md.
'use strict'

const { setTimeout: sleep } = require('node:timers/promises')
const { Queue, Worker } = require('bullmq')

const [role, address] = process.argv.slice(2)
const [host, port] = address.split(':')
const connection = { host, port: Number(port) }
const report = (err) => console.error(err.message)

async function add() {
  const queue = new Queue('{jobs}', { connection }).on('error', report)
  for (let n = 1; ; n++) {
    await queue.add('job', { n }, { delay: n % 5 ? 0 : 300 }).then(() => console.log('added', n), report)
    await sleep(20)
  }
}

if (role === 'add') {
  add()
} else {
  const options = { connection, concurrency: 20, lockDuration: 2000, stalledInterval: 1000, maxStalledCount: 100 }
  new Worker('{jobs}', (job) => sleep(500, job.data.n), options).on('error', report)
}
