// Follows through Sentinel until it is killed: follow.js ROLE,... LIBRARY. See README.md.
'use strict'

const { setTimeout: sleep } = require('node:timers/promises')

const library = process.argv[3]
const parse = (list) => list?.split(',').map((address) => address.split(':'))
  .map(([host, port]) => ({ host, port: Number(port) }))
const sentinels = parse(process.env.SENTINELS)
const connection = sentinels ? { sentinels, name: 'default' } : parse(process.env.ADDRESS)[0]
const say = (...words) => console.log(library, ...words)
const failed = (role) => (err) => say('failed', `${role}:`, err.message ?? err)

async function write(send) {
  for (let n = 1; ; n++) {
    await send(n).then(() => say('writer', n), failed('writer'))
    await sleep(250)
  }
}

async function consume(pop) {
  for (;;) {
    await pop().then((n) => say('consumer', n), (err) => sleep(250, failed('consumer')(err)))
  }
}

const programs = {
  async ioredis() {
    const Redis = require('ioredis')
    const [writer, subscriber, consumer] = ['writer', 'subscriber', 'consumer']
      .map((role) => new Redis(connection).on('error', failed(role)))
    write((n) => writer.incr(`${library}:${n}`))
    consume(async () => (await consumer.blpop(`${library}:queue`, 0))[1])
    await subscriber.on('message', (_, n) => say('subscriber', n)).subscribe('news')
  },
  async 'node-redis'() {
    const { createSentinel } = require('redis')
    const [writer, subscriber, consumer] = await Promise.all(['writer', 'subscriber', 'consumer']
      .map((role) => createSentinel({ name: 'default', sentinelRootNodes: sentinels }).on('error', failed(role)).connect()))
    write((n) => writer.incr(`${library}:${n}`))
    consume(async () => (await consumer.blPop(`${library}:queue`, 0)).element)
    await subscriber.subscribe('news', (n) => say('subscriber', n))
  },
  async BullMQ() {
    const { Queue, Worker } = require('bullmq')
    const queue = new Queue('jobs', { connection }).on('error', failed('writer'))
    new Worker('jobs', async (job) => say('consumer', job.data.n), { connection }).on('error', failed('consumer'))
    await write((n) => queue.add('report', { n }))
  },
}
programs[library]()
