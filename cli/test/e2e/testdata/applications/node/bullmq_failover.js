// BullMQ with its default settings, as the worker or the producer of TestJobsOutliveLeaders.
'use strict'

const fs = require('node:fs')
const readline = require('node:readline')
const { Queue, Worker } = require('bullmq')

const [host, port] = process.env.ADDRESS.split(':')
const connection = { host, port: Number(port) }

function work() {
  const report = (line) => fs.appendFileSync(process.env.REPORTS, `${line}\n`)
  const worker = new Worker('reports', async (job) => report(job.data.number), { connection })
  // A job that the worker couldn't finish would run again, but perhaps only after the test.
  worker.on('error', (error) => report(JSON.stringify(error.message)))
}

async function produce() {
  const queue = new Queue('reports', { connection })
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const added = queue.add('report', { number: Number(line) })
    console.log(await added.then(() => 'ok', (error) => JSON.stringify(error.message)))
  }
  await queue.close()
}

if (process.argv[2] === 'work') work()
else produce()
