"""Reads a changefeed's topic from offsets that the caller keeps."""

import argparse
import sys
from collections.abc import Iterator, Mapping

from confluent_kafka import (
    OFFSET_BEGINNING,
    Consumer,
    KafkaError,
    KafkaException,
    Message,
    TopicCollection,
    TopicPartition,
)
from confluent_kafka.admin import AdminClient


def arguments(description: str | None) -> argparse.ArgumentParser:
    """Returns a parser for the arguments of records."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("brokers", help="HOST:PORT[,...]")
    parser.add_argument("topic")
    parser.add_argument("--follow", action="store_true", help="wait for more records at the topic's end")
    return parser


def topic_id(brokers: str, topic: str) -> str:
    """Returns the id that tells a topic from an earlier one with its name. Exits on an error."""
    admin = AdminClient({"bootstrap.servers": brokers})
    try:
        return str(admin.describe_topics(TopicCollection([topic]), request_timeout=30)[topic].result().topic_id)
    except KafkaException as failure:
        sys.exit(f"topic {topic}: {failure.args[0].str()}")


def records(brokers: str, topic: str, offsets: Mapping[int, int], follow: bool) -> Iterator[Message]:
    """Yields each partition's records in order, from its offset or else from its beginning. Exits on an error."""
    consumer = Consumer({
        "bootstrap.servers": brokers,
        "group.id": "zankv-example",  # the client requires one, but nothing is committed
        "enable.auto.commit": False,
        "enable.partition.eof": True,
        "auto.offset.reset": "error",  # never skip records that have expired
    })
    try:
        metadata = consumer.list_topics(topic, timeout=30).topics[topic]
        if metadata.error:
            raise KafkaException(metadata.error)
        unfinished = set(metadata.partitions)
        consumer.assign([TopicPartition(topic, p, offsets.get(p, OFFSET_BEGINNING)) for p in unfinished])
        while follow or unfinished:
            record = consumer.poll(1)
            if record is None:
                continue
            error = record.error()
            if error is None:
                yield record
            elif error.code() == KafkaError._PARTITION_EOF:
                unfinished -= {record.partition()}
            else:
                raise KafkaException(error)
    except KafkaException as failure:
        sys.exit(f"topic {topic}: {failure.args[0].str()}")
    finally:
        consumer.close()
