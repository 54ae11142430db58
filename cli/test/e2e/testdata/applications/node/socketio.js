// socket.io: two servers whose clients hear each other through Redis, with each of its adapters.
'use strict'

const assert = require('node:assert').strict
const http = require('node:http')
const { once } = require('node:events')
const Redis = require('ioredis')
const { Server } = require('socket.io')
const client = require('socket.io-client')
const { createAdapter } = require('@socket.io/redis-adapter')
const streams = require('@socket.io/redis-streams-adapter')

const [host, port] = process.env.ADDRESS.split(':')
const connections = []
const connect = () => { connections.push(new Redis({ host, port: Number(port) })); return connections.at(-1) }

async function talk(adapter) {
  const servers = await Promise.all([0, 1].map(async () => {
    const web = http.createServer().listen(0, '127.0.0.1')
    await once(web, 'listening')
    const io = new Server(web, { adapter: adapter() })
    io.on('connection', (socket) => {
      socket.join('room')
      socket.on('say', (text) => io.to('room').emit('said', text))
    })
    return { io, url: `http://127.0.0.1:${web.address().port}` }
  }))
  // The adapters find each other by messages of their own.
  for (const { io } of servers) {
    while (await io.of('/').adapter.serverCount() < 2) await new Promise((resolve) => setTimeout(resolve, 20))
  }
  const clients = servers.map(({ url }) => client(url, { transports: ['websocket'] }))
  await Promise.all(clients.map((c) => once(c, 'connect')))
  const said = clients.map((c) => once(c, 'said'))
  clients[0].emit('say', 'hello')
  assert.deepEqual(await Promise.all(said), [['hello'], ['hello']])
  assert.equal((await servers[0].io.fetchSockets()).length, 2)
  servers[1].io.on('sum', (a, b, answer) => answer(a + b))
  assert.deepEqual(await servers[0].io.serverSideEmitWithAck('sum', 2, 3), [5])
  clients.forEach((c) => c.close())
  await Promise.all(servers.map(({ io }) => io.close()))
}

async function main() {
  await talk(() => createAdapter(connect(), connect()))
  await talk(() => streams.createAdapter(connect()))
  connections.forEach((c) => c.disconnect())
}

main()
