"""Sends its input to each node as one pipeline: pipeline.py LIBRARY HOST:PORT... See ../README.md."""

import asyncio
import sys

import glide
import redis
import redis.asyncio


async def connect_glide(address):
    host, port = address.split(":")
    config = glide.GlideClientConfiguration([glide.NodeAddress(host, int(port))], request_timeout=120_000)
    return await glide.GlideClient.create(config)


async def with_glide(address, commands):
    client = await connect_glide(address)
    batch = glide.Batch(is_atomic=False)
    for command in commands:
        batch.custom_command(command)
    replies = await client.exec(batch, raise_on_error=True)
    await client.close()
    return replies


def execute(client, commands):
    pipeline = client.pipeline(transaction=False)
    for command in commands:
        pipeline.execute_command(*command)
    return pipeline.execute()


async def with_redis(address, commands):
    host, port = address.split(":")
    with redis.Redis(host=host, port=int(port)) as client:
        return execute(client, commands)


async def with_redis_asyncio(address, commands):
    host, port = address.split(":")
    async with redis.asyncio.Redis(host=host, port=int(port), socket_timeout=120) as client:
        return await execute(client, commands)


async def main(library, *addresses):
    glide.Logger.set_logger_config(glide.LogLevel.OFF)  # it logs to standard output, between the replies
    send = {"GLIDE": with_glide, "redis-py": with_redis, "redis-py-asyncio": with_redis_asyncio}[library]
    commands = [line.split() for line in sys.stdin]
    for address in addresses:
        for reply in await send(address, commands):
            print("OK" if reply is True else reply.decode() if isinstance(reply, bytes) else reply)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
