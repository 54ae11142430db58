"""Django: its cache and its sessions in Redis."""
import os
import time

import django
from django.conf import settings

settings.configure(
    CACHES={"default": {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": f"redis://{os.environ['ADDRESS']}/1"}},
    SESSION_ENGINE="django.contrib.sessions.backends.cache", INSTALLED_APPS=["django.contrib.sessions"])
django.setup()

# These imports need the settings.
from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import cache

cache.set("page", {"title": "ä", "hits": [1, 2]}, timeout=60)
assert cache.get("page") == {"title": "ä", "hits": [1, 2]}
assert not cache.add("page", "other") and cache.add("new", 1)
assert cache.incr("new", 4) == 5 and cache.touch("new", 60)
cache.set_many({"a": 1, "b": 2})
assert cache.get_many(["a", "b", "c"]) == {"a": 1, "b": 2}
cache.set("short", "v", timeout=60)
assert cache.get("short") == "v" and cache.touch("short", 1)
deadline = time.monotonic() + 30
while cache.get("short") is not None:
    assert time.monotonic() < deadline
    time.sleep(0.05)
assert cache.get_or_set("short", lambda: "again", 60) == "again"
cache.delete_many(["a", "b"])
assert "a" not in cache

session = SessionStore()
session["user"] = 42
session.save()
assert SessionStore(session.session_key)["user"] == 42
session.flush()
assert "user" not in SessionStore(session.session_key or "gone")
