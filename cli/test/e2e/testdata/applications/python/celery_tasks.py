"""Celery: a worker process runs tasks of this one: results, a chord, a retry, a countdown, a revocation."""
import os
import subprocess
import sys
import time

from celery import Celery, chord

URL = f"redis://{os.environ['ADDRESS']}"
app = Celery("celery_tasks", broker=URL + "/1", backend=URL + "/2")
app.conf.update(broker_connection_retry_on_startup=True, result_expires=60)


@app.task
def add(a, b):
    return a + b


@app.task
def total(numbers):
    return sum(numbers)


@app.task(bind=True, max_retries=3)
def third_time(self):
    if self.request.retries < 2:
        raise self.retry(countdown=0)
    return self.request.retries


def main():
    worker = subprocess.Popen([sys.executable, "-m", "celery", "-A", "celery_tasks", "worker", "--pool", "threads", "-c", "2", "-l", "WARNING"],
                              cwd=os.path.dirname(os.path.abspath(__file__)))
    try:
        assert add.delay(2, 3).get(timeout=60) == 5
        assert chord([add.s(i, i) for i in range(10)])(total.s()).get(timeout=60) == 90
        assert third_time.delay().get(timeout=60) == 2
        began = time.monotonic()
        assert add.apply_async((1, 1), countdown=1).get(timeout=60) == 2
        assert time.monotonic() - began >= 1
        never = add.apply_async((1, 1), countdown=3600)
        never.revoke()
        app.control.revoke(never.id)
        assert app.control.ping(timeout=10, limit=1)
        never.forget()
    finally:
        worker.terminate()
        assert worker.wait(60) == 0


if __name__ == "__main__":
    main()
