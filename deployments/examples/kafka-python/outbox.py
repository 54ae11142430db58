"""Adds up the orders in an outbox's topic, each exactly once, and prints each customer's total."""

import base64
import json
import sqlite3
import sys
from collections.abc import Iterator
from typing import Any

from topic import arguments, records

SCHEMA = """
CREATE TABLE IF NOT EXISTS offsets (part INTEGER PRIMARY KEY, next INTEGER);
CREATE TABLE IF NOT EXISTS streams (name BLOB PRIMARY KEY, ms INTEGER, seq INTEGER);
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


def apply(db: sqlite3.Connection, change: dict[str, Any]) -> None:
    """Handles a change's events, except those that a rewound changefeed repeats."""
    if change["op"] == "snapshot-begin":
        print(f"partition {change['partition']}: a snapshot begins; earlier events may be missing", file=sys.stderr)
    for stream, entry, fields in sorted(new_entries(change)):
        last = db.execute("SELECT ms, seq FROM streams WHERE name = ?", (stream,)).fetchone()
        if last is None or entry > last:
            handle(db, fields)
            db.execute("REPLACE INTO streams VALUES (?, ?, ?)", (stream, *entry))


def main() -> None:
    parser = arguments(__doc__)
    parser.add_argument("database", help="SQLite file for this topic's effects and offsets")
    args = parser.parse_args()
    db = sqlite3.connect(args.database)
    db.executescript(SCHEMA)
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
