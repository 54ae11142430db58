"""limits, the rate limiter of Flask-Limiter and slowapi: each strategy refuses the fourth of three requests."""
import os

from limits import RateLimitItemPerHour, RateLimitItemPerSecond, storage, strategies

store = storage.storage_from_string(f"redis://{os.environ['ADDRESS']}")
assert store.check()
store.reset()
for strategy in (strategies.FixedWindowRateLimiter, strategies.MovingWindowRateLimiter, strategies.SlidingWindowCounterRateLimiter):
    limiter, three = strategy(store), RateLimitItemPerHour(3)
    user = strategy.__name__
    assert [limiter.hit(three, user) for _ in range(4)] == [True, True, True, False], strategy
    assert not limiter.test(three, user) and limiter.test(three, "another")
    assert limiter.get_window_stats(three, user).remaining == 0
    limiter.clear(three, user)
    assert limiter.hit(three, user)
    # One a second comes again by itself.
    once = RateLimitItemPerSecond(1)
    while not limiter.hit(once, user):
        pass
    while not limiter.hit(once, user):
        pass
