"""The application of application.ts, with librdkafka."""
import sys

from confluent_kafka import Consumer, Producer

role, bootstrap, topic, *settings = sys.argv[1:]
config = {"bootstrap.servers": bootstrap, "log_level": 2, **dict(one.split("=", 1) for one in settings)}


def exit_on_failure(error, _message):
    if error is not None:
        sys.exit(f"a send failed: {error}")


if role == "producer":
    producer = Producer(config)
    for record_id in map(str.strip, sys.stdin):
        producer.produce(topic, key=record_id, value=record_id, on_delivery=exit_on_failure)
        producer.poll(0)
else:
    consumer = Consumer({**config, "group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    while True:
        message = consumer.poll(1)
        if message is not None and message.error() is None:
            print(message.value().decode(), flush=True)
