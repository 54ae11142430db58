// Counts through a rolling restart with ioredis: restart.js HOST:PORT KEY... See ../README.md.
'use strict'

const assert = require('node:assert')
const { createInterface } = require('node:readline')
const { setTimeout: sleep } = require('node:timers/promises')
const Redis = require('ioredis')

function counters(address, prefix, keys) {
  const client = new Redis.Cluster([`redis://${address}`])
  return keys.map((key) => ({ client, key: `ioredis:${prefix}:${key}`, count: 0 }))
}

async function step(c) {
  c.count++
  assert.strictEqual(await c.client.incr(c.key), c.count, `INCR ${c.key}`)
  assert.strictEqual(Number(await c.client.get(c.key)), c.count, `GET ${c.key}`)
}

async function main(address, ...keys) {
  const busy = counters(address, 'busy', keys)
  const idle = counters(address, 'idle', keys)
  let done = false
  const running = busy.map(async (c) => {
    while (!done) {
      await step(c)
      await sleep(2)
    }
  })
  const requests = createInterface({ input: process.stdin })[Symbol.asyncIterator]()
  while (!(await requests.next()).done) {
    for (const c of idle) await step(c)
    const goals = busy.map((c) => c.count + 10)
    while (busy.some((c, i) => c.count < goals[i])) await sleep(10)
    console.log('ok')
  }
  done = true
  await Promise.all(running)
  for (const c of [...busy, ...idle]) console.log(c.key, c.count)
  busy[0].client.disconnect()
  idle[0].client.disconnect()
}

main(...process.argv.slice(2))
