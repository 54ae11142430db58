"""Celery with its default settings, as the worker or the producer of TestJobsOutliveLeaders."""
import os
import sys

from celery import Celery

URL = f"redis://{os.environ['ADDRESS']}"
app = Celery("celery_failover", broker=URL, backend=URL)


@app.task(name="report")
def report(number):
    with open(os.environ["REPORTS"], "a") as reports:
        reports.write(f"{number}\n")


def produce():
    for line in sys.stdin:
        try:
            report.delay(int(line))
            print("ok", flush=True)
        except Exception as error:  # noqa: BLE001 (the test reports every kind)
            print(repr(error), flush=True)


if __name__ == "__main__":
    if sys.argv[1] == "work":
        app.worker_main(["worker"])
    else:
        produce()
