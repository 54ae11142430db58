"""Adds up the orders in an outbox's topic, each exactly once, and prints each customer's total."""

import base64
import json
import sqlite3
import sys
from collections.abc import Iterator
from typing import Any

from topic import arguments, records, topic_id

SCHEMA = """
CREATE TABLE IF NOT EXISTS offsets (part INTEGER PRIMARY KEY, next INTEGER);
CREATE TABLE IF NOT EXISTS streams (name BLOB PRIMARY KEY, ms INTEGER, seq INTEGER);
CREATE TABLE IF NOT EXISTS versions (name BLOB, cluster TEXT, time INTEGER, PRIMARY KEY (name, cluster));
CREATE TABLE IF NOT EXISTS topics (id TEXT PRIMARY KEY);
CREATE TABLE IF NOT EXISTS totals (customer TEXT PRIMARY KEY, cents INTEGER);
"""

EntryID = tuple[int, int]
Fields = dict[bytes, bytes]


def new_entries(change: dict[str, Any]) -> Iterator[tuple[bytes, EntryID, Fields]]:
    """Yields the stream, id and fields of each entry that a change adds."""
    def decode(text: str) -> bytes:
        return base64.b64decode(text) if "enc" in change else text.encode()

    for row, texts in change.get("entries", {}).items():
        name, strings = decode(row), [decode(text) for text in texts]
        if strings and name[:1].isdigit() and name != b"0-0":  # the other rows are removals and groups
            ms, seq = name.split(b"-")
            yield decode(change["key"]), (int(ms), int(seq)), dict(zip(strings[::2], strings[1::2], strict=True))


def handle(db: sqlite3.Connection, event: Fields) -> None:
    """Applies an event's effect. Replace this with your own."""
    db.execute("INSERT INTO totals VALUES (?, ?) ON CONFLICT (customer) DO UPDATE SET cents = cents + excluded.cents",
               (event[b"customer"].decode(), int(event[b"cents"])))


def is_new_write(db: sqlite3.Connection, stream: bytes, change: dict[str, Any]) -> bool:
    """Tells a client's write from its repetition, by its version. That is the same in all clusters."""
    time, cluster = change["version"].split("@", 1)
    raised = db.execute("INSERT INTO versions VALUES (?, ?, ?) ON CONFLICT (name, cluster) DO UPDATE "
                        "SET time = excluded.time WHERE time < excluded.time", (stream, cluster, int(time))).rowcount
    return raised > 0 and not change.get("snapshot") and change.get("command") == "xadd"


def apply(db: sqlite3.Connection, change: dict[str, Any]) -> None:
    """Handles a change's events, except those that it repeats."""
    if change["op"] == "snapshot-begin":
        print(f"partition {change['partition']}: a snapshot begins; earlier events may be missing", file=sys.stderr)
    entries = sorted(new_entries(change))
    # Ids repeat if a stream is deleted, so they decide only for copies of a stream, as in a snapshot or a repair.
    written = bool(entries) and is_new_write(db, entries[0][0], change)
    for stream, entry, fields in entries:
        last = db.execute("SELECT ms, seq FROM streams WHERE name = ?", (stream,)).fetchone() or (0, 0)
        if entry > last or (written and entry == entries[-1][1]):
            handle(db, fields)
            db.execute("REPLACE INTO streams VALUES (?, ?, ?)", (stream, *max(entry, last)))


def check_topic(db: sqlite3.Connection, found: str) -> None:
    """Exits if the stored offsets belong to another topic of the same name."""
    with db:
        if db.execute("SELECT 1 FROM topics, offsets WHERE id != ?", (found,)).fetchone():
            sys.exit("the topic was recreated, so events may be missing. To read it from its beginning, "
                     "empty the table offsets")
        db.execute("DELETE FROM topics")
        db.execute("INSERT INTO topics VALUES (?)", (found,))


def main() -> None:
    parser = arguments(__doc__)
    parser.add_argument("database", help="SQLite file for this topic's effects and offsets")
    args = parser.parse_args()
    db = sqlite3.connect(args.database)
    db.executescript(SCHEMA)
    check_topic(db, topic_id(args.brokers, args.topic))
    offsets = dict(db.execute("SELECT part, next FROM offsets"))
    for record in records(args.brokers, args.topic, offsets, args.follow):
        with db:  # one transaction: a crash keeps both the effect and the offset, or neither
            db.execute("REPLACE INTO offsets VALUES (?, ? + 1)", (record.partition(), record.offset()))
            if value := record.value():
                apply(db, json.loads(value))
    for customer, cents in db.execute("SELECT customer, cents FROM totals ORDER BY customer"):
        print(customer, cents)


if __name__ == "__main__":
    main()
