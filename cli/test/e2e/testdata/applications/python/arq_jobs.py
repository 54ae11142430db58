"""arq: a worker runs a job, a deferred one and a repeated one, each once."""
import asyncio
import os

from arq import Retry, create_pool
from arq.connections import RedisSettings
from arq.worker import Worker


async def double(ctx, n):
    return 2 * n


async def second_time(ctx):
    if ctx["job_try"] == 1:
        raise Retry(defer=0.1)
    return ctx["job_try"]


async def main():
    host, port = os.environ["ADDRESS"].split(":")
    pool = await create_pool(RedisSettings(host=host, port=int(port)))
    jobs = [await pool.enqueue_job("double", 21, _job_id="one"), await pool.enqueue_job("double", 4, _defer_by=1),
            await pool.enqueue_job("second_time")]
    assert await pool.enqueue_job("double", 21, _job_id="one") is None  # it is there already
    worker = Worker([double, second_time], redis_pool=pool, burst=True, poll_delay=0.1, handle_signals=False)
    await worker.main()
    assert [await job.result(timeout=60) for job in jobs] == [42, 8, 2]
    await worker.close()


if __name__ == "__main__":
    asyncio.run(main())
