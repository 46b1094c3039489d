# The everyday load with librdkafka. load-client.ts describes the commands that it reads. Records cross
# into the library a thousand at a time and each client has its own process, so that Python costs little.
import itertools
import json
import multiprocessing
import os
import sys
import time
from pathlib import Path
from typing import Callable, Iterator

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

KEYS = 10_000
PER_CALL = 1_000
# The library's default queue has room for one more call. A shorter queue would handicap Kafka.
QUEUED_MOST = 100_000 - PER_CALL

events = Path(sys.argv[1]).read_bytes().splitlines()
records = [{"key": b"k%d" % n, "value": events[n % len(events)]} for n in range(KEYS)]
processes = multiprocessing.get_context("fork")
parent = os.getpid()

# A loop yields its number of operations so far, until the function that it is given returns False.
IsRunning = Callable[[], bool]
Loop = Callable[[dict, IsRunning], Iterator[int]]


def check(error: KafkaError | None, _message: object = None) -> None:
    if error is not None:
        raise KafkaException(error)


def produce(job: dict, is_running: IsRunning) -> Iterator[int]:
    producer = Producer({**job["producer"], "on_delivery": check, "delivery.report.only.error": True})
    producer.list_topics(job["topic"], 30)
    calls = itertools.cycle(records[at : at + PER_CALL] for at in range(0, KEYS, PER_CALL))
    sent = 0
    while is_running():
        if len(producer) >= QUEUED_MOST:
            time.sleep(0.002)
        elif producer.produce_batch(job["topic"], next(calls), on_delivery=check) == PER_CALL:
            sent += PER_CALL
        else:
            raise RuntimeError("the producer refused records")
        producer.poll(0)
        yield max(0, sent - len(producer)) if job["kind"] == "produce" else 0
    if producer.flush(60) > 0:
        raise RuntimeError("records were not acknowledged")


def consumer_of(job: dict) -> Consumer:
    return Consumer({**job["consumer"], "group.id": f"{job['topic']}-{os.getpid()}"})


def read(job: dict, is_running: IsRunning) -> Iterator[int]:
    consumer = consumer_of(job)
    consumer.assign([TopicPartition(job["topic"], n) for n in range(job["partitions"])])
    count = 0
    while is_running():
        messages = consumer.consume(PER_CALL, 0.05)
        for error in filter(None, map(Message.error, messages)):
            check(error)
        count += len(messages)
        yield count
    consumer.close()


def commit(job: dict, is_running: IsRunning) -> Iterator[int]:
    consumer = consumer_of(job)
    consumer.list_topics(job["topic"], 30)
    offsets = [TopicPartition(job["topic"], 0, 1)]
    count = 0
    while is_running():
        check(consumer.commit(offsets=offsets, asynchronous=False)[0].error)
        count += 1
        yield count
    consumer.close()


LOOPS = {"produce": [produce], "readers": [produce, read, read, read], "commits": [commit]}


class Load:
    def __init__(self, job: dict) -> None:
        loops = LOOPS[job["kind"]]
        self.job = job
        self.counts = processes.RawArray("q", len(loops))
        self.is_stopped = processes.RawValue("b", False)
        self.workers = [processes.Process(target=self.run, args=one, daemon=True) for one in enumerate(loops)]
        for worker in self.workers:
            worker.start()

    def run(self, index: int, loop: Loop) -> None:
        for count in loop(self.job, lambda: not self.is_stopped.value and os.getppid() == parent):
            self.counts[index] = count

    def stop(self) -> None:
        self.is_stopped.value = True
        for worker in self.workers:
            worker.join()


for command in map(str.strip, sys.stdin):
    if command == "stop":
        load.stop()
    elif command != "count":
        load = Load(json.loads(command))
    if any(worker.exitcode for worker in load.workers):
        sys.exit(1)
    print(sum(load.counts), flush=True)
