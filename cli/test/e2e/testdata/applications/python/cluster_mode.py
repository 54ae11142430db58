"""limits and redis-py as clients of Redis Cluster: a window, a lock and a scan outlast changes of leaders."""
import os
import urllib.request

import redis
from limits import RateLimitItemPerHour, storage, strategies

address = os.environ["ADDRESS"]
client = redis.RedisCluster.from_url(f"redis://{address}", decode_responses=True)
limiter = strategies.MovingWindowRateLimiter(storage.storage_from_string(f"redis+cluster://{address}"))
keys = {f"python:{i}" for i in range(100)}
for key in keys:
    client.set(key, 1)
for allowed in (True, True, False):
    lock = client.lock("door", timeout=600)
    assert lock.acquire(blocking=False)
    scan = client.scan_iter("python:*", count=5)
    found = {next(scan)}
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(os.environ["MOVE_LEADERS"]).close()
    assert found | set(scan) == keys
    assert limiter.hit(RateLimitItemPerHour(2), "anna") == allowed
    assert not client.lock("door").acquire(blocking=False)
    lock.release()
