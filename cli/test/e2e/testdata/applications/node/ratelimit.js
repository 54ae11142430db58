// rate-limiter-flexible: the fourth of three requests is refused, and a new period allows it again.
'use strict'

const assert = require('node:assert').strict
const Redis = require('ioredis')
const { BurstyRateLimiter, RateLimiterRedis } = require('rate-limiter-flexible')

async function main() {
  const [host, port] = process.env.ADDRESS.split(':')
  const storeClient = new Redis({ host, port: Number(port), enableOfflineQueue: false })
  await new Promise((resolve) => storeClient.once('ready', resolve))
  const hourly = new RateLimiterRedis({ storeClient, keyPrefix: 'hourly', points: 3, duration: 3600, blockDuration: 7200 })
  for (const left of [2, 1, 0]) assert.equal((await hourly.consume('anna')).remainingPoints, left)
  const refused = await hourly.consume('anna').then(() => assert.fail('a fourth request'), (reason) => reason)
  assert(refused.msBeforeNext > 3600_000, 'the key is blocked for longer')
  assert.equal((await hourly.consume('ben')).remainingPoints, 2)
  await hourly.delete('anna')
  assert.equal((await hourly.consume('anna', 2)).remainingPoints, 1)

  const short = new RateLimiterRedis({ storeClient, keyPrefix: 'short', points: 1, duration: 1 })
  const burst = new RateLimiterRedis({ storeClient, keyPrefix: 'burst', points: 1, duration: 3600 })
  const bursty = new BurstyRateLimiter(short, burst)
  await bursty.consume('anna')
  await bursty.consume('anna')
  const wait = await bursty.consume('anna').then(() => assert.fail('a third request'), (reason) => reason)
  // A write has the time of its batch, which may have begun 100 ms before it.
  await new Promise((resolve) => setTimeout(resolve, wait.msBeforeNext + 120))
  await bursty.consume('anna')
  storeClient.disconnect()
}

main()
