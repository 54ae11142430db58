"""Counts through Sentinel until it is killed: follow.py LIBRARY HOST:PORT... See ../README.md."""
import itertools
import sys
import time

import redis

library, *addresses = sys.argv[1:]
sentinel = redis.Sentinel([(host, int(port)) for host, port in (a.split(":") for a in addresses)])
client = sentinel.master_for("default", username="shop", password="secret")
for n in itertools.count(1):
    try:
        client.incr(f"{library}:{n}")
        print("ok", n, flush=True)
    except redis.RedisError as err:
        print("failed", n, repr(err), flush=True)
    time.sleep(0.05)
