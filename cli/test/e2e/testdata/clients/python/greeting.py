"""The first write of the project's README: greeting.py LIBRARY HOST:PORT... See ../README.md."""

import asyncio
import sys

import redis
from pipeline import connect_glide


async def main(library, *addresses):
    for address in addresses:
        if library == "GLIDE":
            client = await connect_glide(address)
            assert await client.set("greeting", "hello") == "OK"
            await client.close()
        else:
            assert redis.from_url(f"redis://{address}").set("greeting", "hello") is True


asyncio.run(main(*sys.argv[1:]))
