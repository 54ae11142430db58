"""rq: a worker with its scheduler runs jobs: a result, a failure, a job that depends on another, a scheduled one."""
import os
from datetime import timedelta

import redis
from rq import Queue, SimpleWorker
from rq.job import JobStatus


def double(n):
    return 2 * n


def fail():
    raise ValueError("as it should")


def main():
    host, port = os.environ["ADDRESS"].split(":")
    connection = redis.Redis(host, int(port))
    queue = Queue("rq-jobs", connection=connection)
    later = queue.enqueue_in(timedelta(seconds=1), double, 4)
    assert later.get_status() == JobStatus.SCHEDULED
    first, bad = queue.enqueue(double, 21), queue.enqueue(fail)
    second = queue.enqueue(double, 1, depends_on=first)
    worker = SimpleWorker([queue], connection=connection)
    worker.work(with_scheduler=True, max_jobs=4, logging_level="WARNING")
    assert first.return_value() == 42 and second.return_value() == 2 and later.return_value() == 8
    assert bad.get_status(refresh=True) == JobStatus.FAILED and "as it should" in bad.latest_result().exc_string
    assert queue.failed_job_registry.get_job_ids() == [bad.id] and queue.count == 0


if __name__ == "__main__":
    import rq_jobs  # workers find no job of __main__

    rq_jobs.main()
