"""redis-py's ACL commands: users.py HOST:PORT. The user ann has the password "secret". See ../README.md."""

import hashlib
import sys

import redis


def same(got, want):
    if got != want:
        raise AssertionError(f"got {got!r}, want {want!r}")


for protocol in (2, 3):
    ann = redis.Redis.from_url(f"redis://ann:secret@{sys.argv[1]}", protocol=protocol, decode_responses=True)
    ann.acl_setuser("bob", enabled=True, reset=True, passwords=["+pw"], categories=["+@read"], keys=["k*"])
    described = ann.acl_getuser("bob")
    same((described["enabled"], described["passwords"]), (True, [hashlib.sha256(b"pw").hexdigest()]))
    bob = redis.Redis.from_url(f"redis://bob:pw@{sys.argv[1]}", protocol=protocol, decode_responses=True)
    same(bob.get("k"), "v")
    same(ann.acl_deluser("bob"), 1)
    try:
        same(redis.Redis.from_url(f"redis://bob:pw@{sys.argv[1]}", protocol=protocol).get("k"), "a refusal")
    except redis.AuthenticationError:
        same(ann.acl_log(1)[0]["reason"], "auth")
