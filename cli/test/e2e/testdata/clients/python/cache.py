"""redis-py's client-side cache: cache.py WRITER READER KEY. The first two are HOST:PORT. See ../README.md."""

import sys
import time

import redis
from redis.cache import CacheConfig

writer_address, reader_address, key = sys.argv[1:]
sent = []  # the names of the commands that the caching client has sent


class Recording(redis.Connection):
    def send_command(self, *args, **options):
        sent.append(args[0])
        super().send_command(*args, **options)


def same(got, want):
    if got != want:
        raise AssertionError(f"got {got!r}, want {want!r}")


def eventually(what, holds):
    end = time.monotonic() + 30
    while not holds():
        if time.monotonic() > end:
            raise AssertionError(f"not within 30 s: {what}")
        time.sleep(0.01)


writer = redis.Redis.from_url(f"redis://{writer_address}", socket_timeout=60)
reader = redis.Redis.from_url(f"redis://{reader_address}", socket_timeout=60, connection_class=Recording,
                              protocol=3, cache_config=CacheConfig())


def hits(want):
    """Whether 100 reads all come from the cache. A replica that is behind invalidates, so they may not at first."""
    same(reader.get(key), want)
    sent.clear()
    for _ in range(100):
        same(reader.get(key), want)
        time.sleep(0.001)
    return not sent


writer.set(key, "first")
eventually("cache hits", lambda: hits(b"first"))
writer.set(key, "second")
eventually("another client's write invalidates", lambda: reader.get(key) == b"second")
eventually("cache hits after an invalidation", lambda: hits(b"second"))
for n in range(20):  # the client sees its own writes at once
    reader.set(key, n)
    same(reader.get(key), b"%d" % n)
same("GET" in sent, True)
writer.pexpire(key, 300)
eventually("the expiry invalidates", lambda: reader.get(key) is None)
