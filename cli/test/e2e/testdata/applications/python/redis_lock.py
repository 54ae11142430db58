"""redis-py's lock: it excludes a second holder, is extended, released, and ends by itself."""
import os
import threading

import redis
from redis.exceptions import LockNotOwnedError

host, port = os.environ["ADDRESS"].split(":")
client = redis.Redis(host, int(port))
first, second = (client.lock("lock:door", timeout=60, sleep=0.02, thread_local=False) for _ in range(2))
assert first.acquire() and not second.acquire(blocking=False)
assert first.extend(30) and first.reacquire() and client.pttl("lock:door") > 30_000
waiting = threading.Thread(target=second.acquire)
waiting.start()
first.release()
waiting.join(60)
assert second.owned() and not first.owned()
try:
    first.release()
    raise AssertionError("released another's lock")
except redis.exceptions.LockError:
    pass
second.release()
assert not client.exists("lock:door")

short = client.lock("lock:short", timeout=0.1)
assert short.acquire() and client.lock("lock:short", timeout=60).acquire(blocking_timeout=60)
try:
    short.release()
    raise AssertionError("released another's lock")
except LockNotOwnedError:
    pass
