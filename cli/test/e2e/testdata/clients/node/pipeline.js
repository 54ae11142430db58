// Sends its input to each node as one pipeline: pipeline.js LIBRARY HOST:PORT... See ../README.md.
'use strict'

const { createRequire } = require('node:module')
const { text } = require('node:stream/consumers')

async function ioredis(url, commands) {
  const Redis = require('ioredis')
  const client = new Redis(url)
  const results = await client.pipeline(commands.map(([name, ...args]) => [name.toLowerCase(), ...args])).exec()
  await client.quit()
  return results.map(([err, reply]) => err ?? reply)
}

async function nodeRedis(url, commands) {
  const { createClient } = createRequire(require.resolve('redis-om'))('redis') // the version that redis-om asks for
  const client = await createClient({ url }).connect()
  const pipeline = client.multi()
  for (const command of commands) pipeline.addCommand(command)
  const replies = await pipeline.execAsPipeline()
  await client.quit()
  return replies
}

async function main(library, ...addresses) {
  const send = { ioredis, 'node-redis': nodeRedis }[library]
  const commands = (await text(process.stdin)).trimEnd().split('\n').map((line) => line.split(' '))
  for (const address of addresses) {
    console.log((await send(`redis://${address}`, commands)).join('\n'))
  }
}

main(...process.argv.slice(2))
