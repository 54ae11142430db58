#!/usr/bin/env python3
"""Folds the change stream of ZanKV into a map, and prints what each key holds.

    zankv-cdc tail | python3 fold.py
    kcat -C -e -u -b 127.0.0.1:9092 -t TOPIC | python3 fold.py

Strings may hold any bytes. Here they are str with "surrogateescape", so that text stays readable.
"""
import base64
import json
import sys


def raw(s):
    return s.encode("utf-8", "surrogateescape")


def from_base64(s):
    return base64.b64decode(s).decode("utf-8", "surrogateescape")


class Key:
    def __init__(self, type):
        self.type, self.expire_at, self.fields_expire_at = type, None, {}
        self.value = {"list": list, "bitmap": bytearray}.get(type, dict)()


class Partition:
    """The keys of one partition. Lines of a partition come in order."""

    def __init__(self):
        self.keys, self.history = {}, None
        self.last: tuple[int, float] = (0, -1)

    def apply(self, line):
        op, history = line["op"], line.get("history")
        if "takes_over" in line:  # another cluster continues the stream, with positions of its own
            self.history, self.last = None, (0, -1)
        if op != "snapshot-begin" and history and self.history and history != self.history:
            raise ValueError(f"the partition was recreated, and no snapshot precedes {line['position']}")
        self.history = history or self.history
        at = (int(line["position"].split("-")[1]), line.get("seq", 0))
        if op == "snapshot-begin":  # the whole state follows
            self.keys, self.last = {}, (at[0], float("inf"))
        elif line.get("snapshot"):
            self.change(line)
        elif op not in ("heartbeat", "snapshot-end") and at > self.last:  # else it came before
            self.last = at
            if op != "filtered":
                self.change(line)

    def change(self, line):
        op, text = line["op"], from_base64 if line.get("enc") else str
        if op == "range":
            start, end = raw(text(line["start"])), raw(text(line["end"]))
            self.keys = {k: v for k, v in self.keys.items() if raw(k) < start or end and raw(k) >= end}
            return
        name = from_base64(line["key"]) if line.get("enc") == "base64" else line["key"]
        key = self.keys.get(name)
        if op in ("del", "expire"):
            self.keys.pop(name, None)
        elif op in ("expireat", "persist"):
            if key:
                key.expire_at = line.get("expire_at")
        elif op in ("set", "setvalue"):
            key = self.keys[name] = Key(line["type"])
            key.value, key.expire_at = text(line["value"]), line.get("expire_at")
        else:
            # Another expiry tells that the key had expired, and is made anew.
            if not key or line.get("whole") or key.type != line["type"] or key.expire_at != line.get("expire_at"):
                key = self.keys[name] = Key(line["type"])
                key.expire_at = line.get("expire_at")
            elements(key, line, text)
            for field in line.get("fields", []):
                key.fields_expire_at.pop(text(field), None)
            key.fields_expire_at.update((text(f), at) for f, at in line.get("fields_expire_at", {}).items())
            if not key.value:
                del self.keys[name]


def elements(key, line, text):
    """Applies a change of a collection's elements."""
    op, value = line["op"], key.value
    items = [text(i) for i in line.get("items", [])]
    indexes = line.get("indexes", [])
    if op in ("hset", "zadd"):
        value.update((text(k), text(v) if op == "hset" else v) for k, v in line["fields" if op == "hset" else "scores"].items())
    elif op == "sadd":
        value.update((text(m), True) for m in line["members"])
    elif op in ("hdel", "srem", "zrem"):
        for m in line["fields" if op == "hdel" else "members"]:
            value.pop(text(m), None)
    elif op == "rpush":
        value.extend(items)
    elif op == "lpush":
        value[:0] = reversed(items)
    elif op == "lpop":
        del value[: line["count"]]
    elif op == "rpop":
        del value[len(value) - line["count"] :]
    elif op == "lset":
        for i, item in zip(indexes, items):
            value[i] = item
    elif op == "linsert":
        value.insert(indexes[0], items[0])
    elif op == "lrem":
        for i in reversed(indexes):
            del value[i]
    elif op == "setbits":  # segments of 512 bytes, without zeros at their ends
        value.extend(bytes(max(0, line["length"] - len(value))))
        for n, segment in line["segments"].items():
            at, size = 512 * int(n), min(512, len(value) - 512 * int(n))
            value[at : at + size] = base64.b64decode(segment)[:size].ljust(size, b"\0")
    elif op == "xset":
        for id, fields in line["entries"].items():
            value[text(id)] = [text(f) for f in fields]
            if not fields:
                del value[text(id)]
    else:
        raise ValueError(f"op {op} is of a later version")


def record(name, key):
    """Returns a key as a record of state (see the manual): strings are base64 if one isn't UTF-8."""
    value, type = key.value, key.type
    if type == "bitmap":
        value, type = value.decode("utf-8", "surrogateescape"), "string"
    elif type == "stream":  # without its beginning and its consumer groups
        value = {k: v for k, v in value.items() if k[0].isdigit() and k != "0-0"}
    elif type == "set":
        value = sorted(value, key=raw)
    elif type == "json":
        value = json.loads(value)
    out = {"key": name, "type": type}
    if not is_text(name):
        out.update(key=to_base64(name), key_encoding="base64")
    if type != "json" and not is_text(json.dumps(value, ensure_ascii=False)):
        out["encoding"] = "base64"
        value = encoded(value, type)
    if type == "zset":
        value = {m: s if s.endswith("inf") else float(s) for m, s in value.items()}
    out["value"] = value
    if key.expire_at:
        out["expire_at"] = key.expire_at
    if key.fields_expire_at:
        out["fields_expire_at"] = {to_base64(f) if "encoding" in out else f: at for f, at in key.fields_expire_at.items()}
    return out


def is_text(s):
    return raw(s).decode("utf-8", "ignore").encode() == raw(s)


def to_base64(s):
    return base64.b64encode(raw(s)).decode()


def encoded(value, type):
    if isinstance(value, str):
        return to_base64(value)
    if isinstance(value, list):
        return [to_base64(v) for v in value]
    if type == "stream":
        return {id: [to_base64(v) for v in fields] for id, fields in value.items()}
    return {to_base64(k): v if type == "zset" else to_base64(v) for k, v in value.items()}


def main():
    partitions: dict[tuple[str, int], Partition] = {}
    for text in sys.stdin.buffer:
        if text.strip():  # a topic has records without a value
            line = json.loads(text)
            partitions.setdefault((line["namespace"], line["partition"]), Partition()).apply(line)
    several = len({namespace for namespace, _ in partitions}) > 1  # each database is a namespace
    for (namespace, _), partition in partitions.items():
        for name, key in partition.keys.items():
            print(json.dumps({"namespace": namespace, **record(name, key)} if several else record(name, key)))


if __name__ == "__main__":
    main()
