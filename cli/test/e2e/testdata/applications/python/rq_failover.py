"""rq with its default settings, as the worker or the producer of TestJobsOutliveLeaders."""
import os
import sys

import redis
from rq import Queue, Worker


def report(number):
    with open(os.environ["REPORTS"], "a") as reports:
        reports.write(f"{number}\n")


def produce(queue):
    for line in sys.stdin:
        try:
            queue.enqueue(report, int(line))
            print("ok", flush=True)
        except Exception as error:  # noqa: BLE001 (the test reports every kind)
            print(repr(error), flush=True)


def main():
    queue = Queue(connection=redis.from_url(f"redis://{os.environ['ADDRESS']}"))
    if sys.argv[1] == "work":
        Worker([queue], connection=queue.connection).work(logging_level="WARNING")
    else:
        produce(queue)


if __name__ == "__main__":
    import rq_failover  # workers find no job of __main__

    rq_failover.main()
