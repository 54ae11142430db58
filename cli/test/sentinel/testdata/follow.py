"""Follows through Sentinel until it is killed: follow.py ROLE,... LIBRARY. See README.md."""
import asyncio
import functools
import itertools
import os
import sys
import threading
import time

import redis

ROLES, LIBRARY = sys.argv[1].split(","), sys.argv[2]
SENTINELS = [(host, int(port)) for host, port in (a.split(":") for a in os.environ["SENTINELS"].split(","))]
PAUSE = 0.25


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


def run_celery():
    from celery import Celery

    app = Celery(broker=";".join(f"sentinel://{host}:{port}" for host, port in SENTINELS))
    app.conf.broker_transport_options = {"master_name": "default"}

    @app.task(name="report")
    def report(n):
        say("consumer", n)

    if ROLES == ["writer"]:
        write(report.delay)
    app.worker_main(["--quiet", "worker", "--pool", "solo"])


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
    "Celery": run_celery,
    "rq": run_rq,
    "arq": run_arq,
}[LIBRARY]()
