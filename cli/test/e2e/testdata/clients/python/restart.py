"""Counts through a rolling restart with redis-py: restart.py HOST:PORT KEY... See ../README.md."""

import os
import sys
import threading
import time
import traceback

import redis


class Counter:
    def __init__(self, client, key):
        self.client, self.key, self.count = client, key, 0

    def step(self):
        self.count += 1
        got = self.client.incr(self.key), int(self.client.get(self.key))
        assert got == (self.count, self.count), f"{self.key}: INCR and GET give {got}, want {self.count}"

    def run(self, done):
        while not done.wait(0.002):
            self.step()


def exit_with(failure):
    traceback.print_exception(failure.exc_value)
    os._exit(1)


def counters(address, prefix, keys):
    client = redis.RedisCluster.from_url(f"redis://{address}")
    return [Counter(client, f"redis-py:{prefix}:{key}") for key in keys]


def main(address, *keys):
    threading.excepthook = exit_with
    busy, idle = counters(address, "busy", keys), counters(address, "idle", keys)
    done = threading.Event()
    threads = [threading.Thread(target=c.run, args=(done,), daemon=True) for c in busy]
    for thread in threads:
        thread.start()
    for _ in sys.stdin:
        for c in idle:
            c.step()
        for c, goal in [(c, c.count + 10) for c in busy]:
            while c.count < goal:
                time.sleep(0.01)
        print("ok", flush=True)
    done.set()
    for thread in threads:
        thread.join()
    for c in busy + idle:
        print(c.key, c.count)


main(*sys.argv[1:])
