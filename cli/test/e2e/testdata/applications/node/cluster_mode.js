// BullMQ, rate-limiter-flexible and socket.io as clients of Redis Cluster, before and after changes of leaders.
'use strict'

const assert = require('node:assert').strict
const http = require('node:http')
const { once } = require('node:events')
const { setTimeout } = require('node:timers/promises')
const { Cluster } = require('ioredis')
const { FlowProducer, Worker } = require('bullmq')
const { RateLimiterRedis } = require('rate-limiter-flexible')
const { Server } = require('socket.io')
const { createAdapter } = require('@socket.io/redis-adapter')

const connect = () => new Cluster([process.env.ADDRESS])

async function main() {
  const flows = new FlowProducer({ connection: connect() })
  const worker = new Worker('{sums}', async (job) => {
    return Object.values(await job.getChildrenValues()).reduce((a, b) => a + b, job.data.n)
  }, { connection: connect() })
  const sums = []
  worker.on('completed', (_, sum) => sums.push(sum))
  const limiter = new RateLimiterRedis({ storeClient: connect(), points: 3, duration: 3600 })
  const [speaker, listener] = [0, 1].map(() => new Server({ adapter: createAdapter(connect(), connect()) }))
  let heard
  listener.on('left', (n) => { heard = n })

  for (const left of [2, 1, 0]) {
    const job = (n) => ({ name: 'sum', queueName: '{sums}', data: { n } })
    await flows.add({ ...job(left), children: [job(10)] })
    while (sums.length < 2) await setTimeout(20)
    assert.deepEqual(sums.splice(0), [10, 10 + left])
    assert.equal((await limiter.consume('anna')).remainingPoints, left)
    // ioredis subscribes again after a change, and misses what is published meanwhile.
    for (; heard !== left; await setTimeout(20)) speaker.serverSideEmit('left', left)
    await once(http.get(process.env.MOVE_LEADERS), 'response')
  }
  process.exit()
}

main()
