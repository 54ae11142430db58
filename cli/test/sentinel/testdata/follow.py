"""Follows through Sentinel until it is killed: follow.py ROLE,... LIBRARY. See README.md."""
import asyncio
import functools
import itertools
import os
import re
import sys
import threading
import time

import redis

ROLES, LIBRARY = sys.argv[1].split(","), sys.argv[2]
ADDRESS = os.environ.get("ADDRESS")
SENTINELS = [(host, int(port)) for host, port in re.findall(r"([^,]+):(\d+)", os.environ.get("SENTINELS", ""))]
PAUSE = 0.25
STATES = 4  # of an order; the test has the same number


def say(*words):
    os.write(1, " ".join(map(str, (LIBRARY, *words))).replace("\n", " ").encode() + b"\n")


def repeat(role, step):
    """Calls step with 1, 2, 3 and so on."""
    for n in itertools.count(1):
        try:
            step(n)
        except Exception as err:  # noqa: BLE001 - the test judges each failure
            say("failed", role + ":", repr(err))
        time.sleep(PAUSE)


async def repeat_async(role, step):
    for n in itertools.count(1):
        try:
            await step(n)
        except Exception as err:  # noqa: BLE001 - the test judges each failure
            say("failed", role + ":", repr(err))
        await asyncio.sleep(PAUSE)


def write(send):
    repeat("writer", lambda n: (send(n), say("writer", n)))


def run_library(client):
    def subscribe(_):
        with client.pubsub(ignore_subscribe_messages=True) as news:
            news.subscribe("news")
            for message in news.listen():
                say("subscriber", int(message["data"]))

    def consume(_):
        while True:
            say("consumer", int(client.blpop(f"{LIBRARY}:queue")[1]))

    threading.Thread(target=repeat, args=("subscriber", subscribe)).start()
    threading.Thread(target=repeat, args=("consumer", consume)).start()
    write(lambda n: client.incr(f"{LIBRARY}:{n}"))


def run_orders():
    if ADDRESS:
        host, port = ADDRESS.split(":")
        client = redis.Redis(host, int(port))
    else:
        client = redis.Sentinel(SENTINELS).master_for("default")
    orders = itertools.count()

    def advance(order, state):
        try:
            client.set(f"order:{order}", state)
        except redis.RedisError as err:
            say("failed", "writer:", type(err).__name__, err)
            return False
        say("writer", order * STATES + state)
        return True

    def work():
        for order in orders:
            state = 0
            while state < STATES:
                if advance(order, state):
                    state += 1
                time.sleep(PAUSE)

    for _ in range(12):
        threading.Thread(target=work).start()


async def run_asyncio():
    from redis.asyncio import Sentinel

    client = Sentinel(SENTINELS).master_for("default")

    async def increment(n):
        await client.incr(f"{LIBRARY}:{n}")
        say("writer", n)

    async def subscribe(_):
        async with client.pubsub(ignore_subscribe_messages=True) as news:
            await news.subscribe("news")
            async for message in news.listen():
                say("subscriber", int(message["data"]))

    async def consume(_):
        while True:
            say("consumer", int((await client.blpop(f"{LIBRARY}:queue"))[1]))

    await asyncio.gather(*map(repeat_async, ("writer", "subscriber", "consumer"), (increment, subscribe, consume)))


def run_celery(*options):
    from celery import Celery

    if ADDRESS:
        app = Celery(broker="redis://" + ADDRESS)
    else:
        app = Celery(broker=";".join(f"sentinel://{host}:{port}" for host, port in SENTINELS))
        app.conf.broker_transport_options = {"master_name": "default"}

    @app.task(name="report")
    def report(n):
        say("consumer", n)

    if ROLES == ["writer"]:
        write(report.delay)
    app.worker_main(["--quiet", "worker", *options])


def run_rq():
    from rq import Queue, SimpleWorker

    queue = Queue(connection=redis.Sentinel(SENTINELS).master_for("default"))
    if ROLES == ["writer"]:
        write(functools.partial(queue.enqueue, "__main__.say", "consumer"))
    SimpleWorker([queue], connection=queue.connection).work(logging_level="WARNING")


def run_arq():
    from arq import Worker, create_pool, func
    from arq.connections import RedisSettings

    settings = RedisSettings(host=SENTINELS, sentinel=True, sentinel_master="default")

    async def report(_, n):
        say("consumer", n)

    async def produce():
        pool = await create_pool(settings)

        async def add(n):
            await pool.enqueue_job("report", n)
            say("writer", n)

        await repeat_async("writer", add)

    if ROLES == ["writer"]:
        asyncio.run(produce())
    Worker([func(report, name="report")], redis_settings=settings).run()


{
    "redis-py": lambda: run_library(redis.Sentinel(SENTINELS).master_for("default")),
    "redis-py-asyncio": lambda: asyncio.run(run_asyncio()),
    "HAProxy": lambda: run_library(redis.Redis.from_url("redis://" + os.environ["HAPROXY"])),
    "orders": run_orders,
    "Celery": lambda: run_celery("--pool", "solo"),
    "Celery-prefork": run_celery,
    "rq": run_rq,
    "arq": run_arq,
}[LIBRARY]()
