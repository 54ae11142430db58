"""redis-om: models in hashes and in JSON documents, their migrations, and queries of tags and numbers."""
import asyncio
import datetime
import functools
import operator
import os
import time

import redis

# redis-om reads its address when it is imported, and connects when a model is defined.
os.environ["REDIS_OM_URL"] = f"redis://{os.environ['ADDRESS']}?protocol={os.environ.get('PROTOCOL', '3')}"
import aredis_om
from redis_om import (
    EmbeddedJsonModel,
    Field,
    HashModel,
    JsonModel,
    Migrator,
    NotFoundError,
    get_redis_connection,
)

db = get_redis_connection()


class Address(EmbeddedJsonModel, index=True):
    city: str = Field(index=True)
    floor: int = Field(index=True)


class Order(EmbeddedJsonModel, index=True):
    item: str = Field(index=True)


class Member(HashModel, index=True):
    name: str = Field(index=True, sortable=True)
    email: str = Field(index=True)
    age: int = Field(index=True, sortable=True)
    balance: float = Field(index=True)
    active: bool = Field(index=True)
    born: datetime.date = Field(index=True, sortable=True)
    note: str = ""


class Customer(JsonModel, index=True):
    name: str = Field(index=True, sortable=True)
    email: str = Field(index=True)
    age: int = Field(index=True, sortable=True)
    balance: float = Field(index=True)
    active: bool = Field(index=True)
    born: datetime.date = Field(index=True, sortable=True)
    seen: datetime.datetime | None = Field(index=True, default=None)
    skills: list[str] = Field(index=True, default=[])
    address: Address
    orders: list[Order]


def same(got, want):
    assert got == want, f"got {got!r}, want {want!r}"


def finds(query, names):
    got = sorted(m.name for m in query.all())
    assert got == names.split() and query.count() == len(got), f"{query.query}: got {got}, want {names}"


def person(name, email, age, balance, active):
    born = datetime.date(2020 - age, 5, 1)
    return {"name": name, "email": email, "age": age, "balance": balance, "active": active, "born": born}


PEOPLE = [
    person("Anna", "anna.b+shop@example.com", 38, -2.5, True),
    person("Andrew", "o'neil@example.org", 9, 0, False),
    person("Ben", "Ben (home) {1}, $5 *@example.com", 100, 1e21, True),
    person("Zoë", "zoe-1_a@mail.example.net", 38, 0.1, False),
]


def operators(m):
    finds(m.find(), "Andrew Anna Ben Zoë")
    for p in PEOPLE:
        finds(m.find(m.email == p["email"]), p["name"])
        finds(m.find(m.balance == p["balance"]), p["name"])
    finds(m.find(m.name == "ZOË"), "Zoë")
    finds(m.find(m.name == "An"), "")
    finds(m.find(m.name != "Anna"), "Andrew Ben Zoë")
    finds(m.find(m.name << ["Ben", "Anna", "nobody"]), "Anna Ben")
    finds(m.find(m.name >> ["Ben", "Anna"]), "Andrew Zoë")
    finds(m.find(m.name.startswith("An")), "Andrew Anna")
    finds(m.find(m.email.endswith("@example.com")), "Anna Ben")
    finds(m.find(m.email.contains("e.org")), "Andrew")
    finds(m.find(m.age != 38), "Andrew Ben")
    finds(m.find(m.age < 38), "Andrew")
    finds(m.find(m.age <= 38), "Andrew Anna Zoë")
    finds(m.find(m.age > 38), "Ben")
    finds(m.find(m.age >= 38, m.balance < 1), "Anna Zoë")
    finds(m.find(m.age << [9, 100]), "Andrew Ben")
    finds(m.find(m.age << [9, 100], m.name == "Ben"), "Ben")
    finds(m.find(m.age >> [9, 100]), "Anna Zoë")
    for active, names in (True, "Anna Ben"), (False, "Andrew Zoë"):
        finds(m.find(m.active == active), names)
    finds(m.find(m.born == datetime.date(1982, 5, 1)), "Anna Zoë")
    finds(m.find(m.born > datetime.date(1982, 5, 1)), "Andrew")
    finds(m.find(~(m.name == "Anna") & (m.age == 38)), "Zoë")
    finds(m.find(~((m.name == "Anna") | (m.age < 10))), "Ben Zoë")
    finds(m.find((m.name == "Ben") | (m.age == 38) & (m.balance > 0)), "Ben Zoë")
    finds(m.find(functools.reduce(operator.or_, [m.age == n for n in range(100)])), "Andrew Anna Zoë")
    finds(m.find(*[m.age != n for n in range(100)]), "Ben")


def results(m):
    same([p.age for p in m.find().sort_by("age").all()], [9, 38, 38, 100])
    same([p.name for p in m.find().sort_by("-name").page(1, 2)], ["Ben", "Anna"])
    same(m.find().sort_by("born").first().name, "Ben")
    same(m.find().sort_by("name")[3].name, "Zoë")
    anna = m.find(m.name == "Anna").first()
    same(anna.model_dump(), m.get(anna.pk).model_dump())
    same(m.find(m.pk == anna.pk).values("name", "age").all(), [{"name": "Anna", "age": 38}])
    same(m.find(m.age > 99).only("email").first().email, PEOPLE[2]["email"])
    try:
        m.find(m.age > 100).first()
        raise AssertionError("found somebody over 100")
    except NotFoundError:
        pass


def changes(m):
    m.find(m.name == "Anna").first().update(age=39)
    finds(m.find(m.age == 38), "Zoë")
    m.find(m.age < 39).update(balance=7)
    finds(m.find(m.balance == 7), "Andrew Zoë")
    same(m.find(m.balance == 7).delete(), 2)
    ben = m.find(m.name == "Ben").first()
    ben.expire(3600)
    finds(m.find(), "Anna Ben")
    db.pexpire(ben.key(), 1)
    while db.exists(ben.key()):
        time.sleep(0.001)
    finds(m.find(), "Anna")


def documents():
    c = Customer
    finds(c.find(c.address.city == "New York"), "Anna Zoë")
    finds(c.find(c.address.floor > 1, c.address.city != "Oslo"), "Zoë")
    finds(c.find(c.skills << ["c++"]), "Anna Ben")
    finds(c.find(c.skills >> ["go", "sql"]), "Ben Zoë")
    finds(c.find(c.orders.item == "tea"), "Andrew Anna")
    finds(c.find(c.seen >= NOON), "Anna")
    finds(c.find(c.seen > NOON), "")
    same(c.find(c.name == "Ben").values("name", "address__city").all(), [{"name": "Ben", "address__city": "Oslo"}])


def many():
    crowd = [Member(**person(f"n{i}", "crowd", 1, i, True)) for i in range(1100)]
    pipeline = db.pipeline(transaction=False)
    for member in crowd:
        pipeline.hset(member.key(), mapping={**member.model_dump(), "active": 1, "born": 0})
    pipeline.execute()
    query = Member.find(Member.email == "crowd")
    same(query.count(), 1100)
    same(sorted(m.balance for m in query.all()), list(range(1100)))
    # All have the same age, and still no page repeats a member of another.
    same(len({m.pk for m in query.sort_by("age").all(batch_size=300)}), 1100)


def migrate():
    migrator = Migrator()
    migrator.run()
    return [m.action.name for m in migrator.migrations]


NOON = datetime.datetime(2024, 2, 29, 12, 0, 0, 250_000, tzinfo=datetime.timezone.utc)
db.flushdb()
for p in PEOPLE:  # before their index exists
    Member(**p, note="early").save()
assert "CREATE" in migrate()
same(migrate(), [])
for p, city, floor, skills, items, seen in zip(
    PEOPLE, ["New York", "Oslo", "Oslo", "New York"], [1, 2, 3, 4], [["go", "c++"], ["sql"], ["C++"], []],
    [["jam", "tea"], ["tea"], ["jam"], []], [NOON, None, NOON - datetime.timedelta(milliseconds=1), None],
):
    orders = [Order(item=item) for item in items]
    Customer(**p, address=Address(city=city, floor=floor), skills=skills, orders=orders, seen=seen).save()
documents()
for model in Member, Customer:
    operators(model)
    results(model)
    changes(model)
many()

Member.find(Member.email == "crowd").delete()


class Member(HashModel, index=True):  # the next release of the application
    name: str = Field(index=True)
    note: str = Field(index=True)


same(migrate(), ["DROP", "CREATE"])
finds(Member.find(Member.note == "early"), "Anna")

db.flushdb()
try:
    Member.find().all()
    raise AssertionError("an index has outlived FLUSHDB")
except redis.ResponseError as e:
    same(str(e), "Unknown index name")
assert "CREATE" in migrate()
Member(name="Cleo", note="late").save()
finds(Member.find(), "Cleo")


async def asynchronous():
    class Pet(aredis_om.HashModel, index=True):
        legs: int = aredis_om.Field(index=True)

    await aredis_om.Migrator().run()
    dog = await Pet(legs=4).save()
    await Pet(legs=2).save()
    same([pet.pk for pet in await Pet.find(Pet.legs > 2).all()], [dog.pk])


asyncio.run(asynchronous())
