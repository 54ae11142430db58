// redis-om: entities in hashes and in JSON documents, their indexes, and queries of tags and numbers.
'use strict'

const assert = require('node:assert').strict
const { createRequire } = require('node:module')
const { EntityId, EntityKeyName, Repository, Schema } = require('redis-om')
const { createClient } = createRequire(require.resolve('redis-om'))('redis') // the version that redis-om asks for

const day = (year) => new Date(Date.UTC(year, 4, 1))
const people = [
  { name: 'Anna', email: 'anna.b+shop@example.com', age: 38, active: true, born: day(1982), skills: ['go', 'c++'] },
  { name: 'Andrew', email: "o'neil@example.org", age: 9, active: false, born: day(2011), skills: ['sql'] },
  { name: 'Ben', email: 'Ben (home) {1}, $5 @example.com', age: 100, active: true, born: day(1920), skills: ['C++'] },
  { name: 'Zoë', email: 'zoe-1_a@mail.example.net', age: 38.5, active: false, born: day(1981), skills: ['a b'] },
]
const fields = {
  name: { type: 'string' },
  email: { type: 'string', caseSensitive: true },
  age: { type: 'number', sortable: true },
  active: { type: 'boolean' },
  born: { type: 'date', sortable: true },
  skills: { type: 'string[]' },
  note: { type: 'string', indexed: false },
}
const names = (entities) => entities.map((entity) => entity.name).join(' ')

async function finds(search, want) {
  const found = await search.return.all()
  assert.equal(names(found).split(' ').sort().join(' '), want, search.query)
  assert.equal(await search.return.count(), found.length, search.query)
}

async function operators(repository) {
  const where = (field) => repository.search().where(field)
  await finds(repository.search(), 'Andrew Anna Ben Zoë')
  for (const { name, email } of people) await finds(where('email').equals(email), name)
  await finds(where('email').equals("O'NEIL@example.org"), '')
  await finds(where('name').equals('ZOË'), 'Zoë')
  await finds(where('name').does.not.equal('Anna'), 'Andrew Ben Zoë')
  await finds(where('name').equals('An*'), 'Andrew Anna')
  await finds(where('age').equals(38), 'Anna')
  await finds(where('age').gt(38), 'Ben Zoë')
  await finds(where('age').lte(38), 'Andrew Anna')
  await finds(where('age').is.not.between(10, 99), 'Andrew Ben')
  await finds(where('active').is.true(), 'Anna Ben')
  await finds(where('active').is.false().and('age').lt(10), 'Andrew')
  await finds(where('born').on(day(1920)), 'Ben')
  await finds(where('born').after(day(1981)), 'Andrew Anna')
  await finds(where('skills').contains('c++'), 'Anna Ben')
  await finds(where('skills').containsOneOf('sql', 'a b'), 'Andrew Zoë')
  await finds(where('skills').does.not.contain('go'), 'Andrew Ben Zoë')
  await finds(where('name').equals('Ben').or((s) => s.where('age').gte(38).and('active').false()), 'Ben Zoë')
  let chain = where('age').equals(0)
  for (let age = 1; age < 100; age++) chain = chain.or('age').equals(age)
  await finds(chain, 'Andrew Anna')
  await finds(repository.searchRaw('@name:{*n} | @skills:{*q*}'), 'Andrew Ben')
}

async function results(repository) {
  assert.equal(names(await repository.search().sortAscending('age').return.all()), 'Andrew Anna Zoë Ben')
  assert.equal(names(await repository.search().sortDescending('born').return.page(1, 2)), 'Anna Zoë')
  assert.equal((await repository.search().return.min('born')).name, 'Ben')
  const anna = await repository.search().where('name').equals('Anna').return.first()
  assert.deepEqual(anna, await repository.fetch(anna[EntityId]))
  assert.deepEqual(await repository.search().where('age').equals(38).return.allKeys(), [anna[EntityKeyName]])
  assert.equal(await repository.search().where('age').gt(100).return.first(), null)
}

async function changes(client, repository) {
  const [andrew, anna, zoe, ben] = await repository.search().sortAscending('age').return.all()
  await repository.save({ ...anna, age: 8 })
  await finds(repository.search().where('age').lt(10), 'Andrew Anna')
  await repository.remove([andrew[EntityId], zoe[EntityId]])
  await repository.expire(ben[EntityId], 3600)
  await finds(repository.search(), 'Anna Ben')
  await repository.expire(ben[EntityId], 0)
  await finds(repository.search(), 'Anna')

  const ages = Array.from({ length: 1100 }, (_, i) => i)
  await Promise.all(ages.map((age) => repository.save({ name: 'crowd', age })))
  const crowd = repository.search().where('name').equals('crowd').sortAscending('age')
  assert.deepEqual((await crowd.return.all({ pageSize: 250 })).map((entity) => entity.age), ages)
  await repository.remove(await crowd.return.allIds({ pageSize: 1000 }))
  assert.equal(await client.exists(anna[EntityKeyName]), 1)
  await finds(repository.search(), 'Anna')
}

async function model(client, dataStructure) {
  const open = (all) => new Repository(new Schema('person', all, { dataStructure }), client)
  await client.flushDb()
  const repository = open(fields)
  await repository.save({ ...people[0], note: 'early' }) // before the index exists
  await repository.createIndex()
  await repository.createIndex()
  for (const person of people.slice(1)) await repository.save(person)
  await operators(repository)
  await results(repository)
  await changes(client, repository)

  const changed = open({ ...fields, note: { type: 'string' } })
  await assert.rejects(changed.search().where('note').equals('early').return.all(), /NOINDEX/)
  await changed.createIndex()
  await finds(changed.search().where('note').equals('early'), 'Anna')
  await changed.dropIndex()
  await changed.dropIndex()
  await assert.rejects(changed.search().return.all(), /Unknown index name/)
  await assert.rejects(open({ story: { type: 'text' } }).createIndex(), /TEXT fields are not supported/)
}

async function nested(client) {
  const repository = new Repository(new Schema('shop', {
    city: { type: 'string', path: '$.address.city' },
    items: { type: 'string[]', path: '$.orders[*].item' },
    prices: { type: 'number[]' },
  }), client)
  await repository.createIndex()
  const orders = [{ item: 'tea' }, { item: 'jam' }]
  await repository.save({ name: 'A', address: { city: 'New York' }, orders, prices: [3, 40] })
  await repository.save({ name: 'B', address: { city: 'Oslo' }, orders: [{ item: 'tea' }], prices: [15] })
  await finds(repository.search().where('city').equals('New York'), 'A')
  await finds(repository.search().where('items').contains('tea').and('items').does.not.contain('jam'), 'B')
  await finds(repository.search().where('prices').gt(20), 'A')
}

async function main() {
  const client = await createClient({ url: `redis://${process.env.ADDRESS}` }).connect()
  await model(client, 'HASH')
  await model(client, 'JSON')
  await nested(client)
  await client.quit()
}

main()
