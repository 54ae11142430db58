"""Builds a table from a topic of state records and prints it. With --follow, prints each update instead."""

import json
import sys
from typing import Any

from topic import arguments, records


def show(state: dict[str, Any]) -> None:
    """Prints a key, with the fields that say how to read its value."""
    print(json.dumps({name: value for name, value in state.items() if name != "source"}, sort_keys=True), flush=True)


def main() -> None:
    args = arguments(__doc__).parse_args()
    table: dict[bytes, dict[str, Any]] = {}
    for record in records(args.brokers, args.topic, {}, args.follow):
        key, value = record.key() or b"", record.value()
        if value is not None:
            state = table[key] = json.loads(value)
            if "source" not in state or "key" not in state:
                sys.exit(f"topic {args.topic}: want a changefeed with --records state and --format json")
        elif key in table:  # a tombstone
            state = {"key": table.pop(key)["key"], "removed": True}
        else:
            continue
        if args.follow:
            show(state)
    for key in sorted(table):
        show(table[key])


if __name__ == "__main__":
    main()
