// test: the spans, metrics and headers of real clients, with OpenTelemetry's real SDK.
import { hasSubscribers, tracingChannel } from "node:diagnostics_channel";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { context, propagation, SpanKind, SpanStatusCode, trace } from "@opentelemetry/api";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { limits } from "../../base/limits.ts";
import { avro } from "../../registry/index.ts";
import { Streams } from "../../streams/index.ts";
import { headerTexts, idOf, inSpan, TestSdk, traceparentOf } from "../../test/support/otel-sdk.ts";
import { until } from "../../test/support/until.ts";
import { Cluster } from "../../testing/index.ts";
import {
  type ConsumerRecord,
  deadLetter,
  json,
  pipeline,
  retry,
  retryTopics,
  string,
  topic,
} from "../index.ts";
import { Kafka, logLevel } from "../kafkajs/index.ts";
import { contextOf, type Instrumentation, instrument } from "./index.ts";

const foreignSpan = "b7ad6b7169203331";
const foreign = `00-0af7651916cd43dd8448eb211c80319c-${foreignSpan}-01`;

let cluster: Cluster;
let sdk: TestSdk;
let instrumentation: Instrumentation;

beforeAll(async () => {
  cluster = await Cluster.start({ brokers: 1 });
});

afterAll(() => cluster.stop());

beforeEach(() => {
  // Before the SDK, which it has to find later.
  instrumentation = instrument();
  sdk = new TestSdk();
});

afterEach(() => {
  instrumentation.disable();
  sdk[Symbol.dispose]();
  expect([...sdk.open].map(({ name }) => name)).toEqual([]);
});

async function createTopics(...names: string[]): Promise<void> {
  await Promise.all(names.map((name) => cluster.createTopic(name, { partitions: 1 })));
}

/** A range is not traced. */
async function recordsOf(name: string): Promise<ConsumerRecord[]> {
  await using consumer = cluster.consumer({ isolation: "readCommitted" });
  return await Array.fromAsync(consumer.range({ topic: name }));
}

async function headersIn(name: string): Promise<string[][]> {
  return (await recordsOf(name)).map(headerTexts);
}

/** Each value in a trace of its own, whose root has the value as its name. */
async function sendEach(name: string, ...values: string[]): Promise<void> {
  await using producer = cluster.producer();
  await Promise.all(values.map((value) => inSpan(value, () => producer.send({ topic: name, value }))));
}

function member(groupId: string, options: { autoCommit?: boolean; autoCommitIntervalMs?: number } = {}) {
  return cluster.consumer({ groupId, offsetReset: "earliest", ...options });
}

describe("a producer", () => {
  it("has a span for each record, whose context is in the record", async () => {
    await createTopics("plain");
    await using producer = cluster.producer({ clientId: "shop" });
    const record = Object.freeze({
      topic: "plain",
      key: "ada",
      value: null,
      headers: Object.freeze({ a: "1" }),
    });
    await inSpan("request", () => producer.sendBatch([record, record]));
    const spans = sdk.named("send plain");
    expect(sdk.pathsOf("send plain")).toEqual(["request > send plain", "request > send plain"]);
    expect(spans[1]!.kind).toBe(SpanKind.PRODUCER);
    const [host, port] = cluster.bootstrap.split(":");
    const measured = {
      "messaging.system": "kafka",
      "messaging.operation.name": "send",
      "messaging.operation.type": "send",
      "messaging.destination.name": "plain",
    };
    expect(spans[1]!.attributes).toEqual({
      ...measured,
      "messaging.destination.partition.id": "0",
      "messaging.client.id": "shop",
      "messaging.kafka.offset": 1,
      "messaging.kafka.message.tombstone": true,
      "messaging.kafka.cluster.id": cluster.clusterId,
      "server.address": host,
      "server.port": Number(port),
    });
    expect(await headersIn("plain")).toEqual(
      spans.map((span) => ["a=1", `traceparent=${traceparentOf(span)}`]),
    );
    expect(await sdk.points("messaging.client.sent.messages")).toEqual([[measured, 2]]);
    expect(await sdk.points("messaging.client.operation.duration")).toEqual([[measured, 2]]);
  });

  it("has one span for enqueueAll, and keeps a traceparent that the application set", async () => {
    await createTopics("all");
    await using producer = cluster.producer({ acks: 0, idempotent: false });
    const own = ["garbage", foreign].map((traceparent) => ({ value: "own", headers: { traceparent } }));
    await producer.enqueueAll("all", [{ value: "first" }, ...own]);
    await producer.enqueueAll("all", []);
    await producer.close();
    expect(sdk.ended).toHaveLength(1);
    const span = sdk.ended[0]!;
    expect(span.attributes["messaging.batch.message_count"]).toBe(3);
    expect(span.links.map((link) => link.context.spanId)).toEqual([foreignSpan]);
    await expect
      .poll(() => headersIn("all"))
      .toEqual([traceparentOf(span), "garbage", foreign].map((text) => [`traceparent=${text}`]));
  });

  it("traces transactions, and records that wait for a schema id", async () => {
    await createTopics("typed");
    const typed = topic("typed", { value: avro({ type: "string" }) });
    await using producer = cluster.producer({ transactionalId: "typed" });
    await inSpan("transfer", () => producer.transaction((tx) => void tx.send({ topic: typed, value: "a" })));
    expect(sdk.pathsOf("send typed")).toEqual(["transfer > send typed"]);
    expect(await headersIn("typed")).toEqual([[`traceparent=${traceparentOf(sdk.named("send typed")[0]!)}`]]);
  });

  it("leaves the context out of a record that has no room for it", async () => {
    await createTopics("full");
    await using producer = cluster.producer({ maxRequestBytes: 20_000, batchBytes: 1_000 });
    await producer.send({ topic: "full", value: "x".repeat(19_900) });
    const headers = Array.from({ length: limits.headersPerRecordMax }, () => ({ key: "", value: null }));
    await cluster.producer().send({ topic: "full", value: "", headers });
    expect((await recordsOf("full")).map((record) => record.headers.length)).toEqual([0, headers.length]);
  });

  it("ends the spans of records that fail, and keeps unknown topics out of the metrics", async () => {
    const producer = cluster.producer({ maxRequestBytes: 2_000, batchBytes: 1_000, bufferBytes: 2_000 });
    const sends = [
      producer.send({ topic: "none-1", value: "", partition: -1 }),
      producer.send({ topic: "none-2", value: "x".repeat(3_000) }),
      producer.send({ topic: "none-3", value: "x".repeat(1_500) }),
      // It waits for room in the buffer.
      producer.send({ topic: "none-4", value: "x".repeat(1_500) }),
    ];
    await Promise.allSettled([...sends, producer.close({ timeoutMs: 0 })]);
    const types = sdk.ended.map((span) => `${span.name} ${span.attributes["error.type"]}`).sort();
    const codes = ["INVALID_RECORD", "RECORD_TOO_LARGE", "CLOSED", "CLOSED"];
    expect(types).toEqual(codes.map((code, index) => `send none-${index + 1} ${code}`));
    expect(sdk.ended.every(({ status }) => status.code === SpanStatusCode.ERROR)).toBe(true);
    const points = await sdk.points("messaging.client.sent.messages");
    expect(points.map(([attributes]) => attributes["messaging.destination.name"])).toEqual(
      Array(3).fill(undefined),
    );
  });

  it("calls back in the context of each call, and does its own work in none", async () => {
    await createTopics("callbacks");
    const inEvents = new Set<unknown>();
    await using producer = cluster.producer({ onEvent: () => void inEvents.add(trace.getActiveSpan()) });
    for (const name of ["first", "second"]) {
      await inSpan(name, async () => {
        const done = Promise.withResolvers<unknown>();
        producer.enqueue({ topic: "callbacks", value: "" }, () => done.resolve(inSpan("callback", () => {})));
        await done.promise;
      });
    }
    expect(sdk.pathsOf("callback")).toEqual(["first > callback", "second > callback"]);
    expect([...inEvents]).toEqual([undefined]);
  });
});

describe("a loop", () => {
  it("has a span for each record that it takes, and none for those fetched ahead", async () => {
    await createTopics("loop");
    await sendEach("loop", "a", "b", "c");
    await using consumer = member("loop", { autoCommit: false });
    await inSpan("startup", () => consumer.subscribe(["loop"]));
    for await (const record of consumer) {
      await context.with(contextOf(record), () => inSpan("work", () => consumer.commit()));
      if (record.offset === 1) break;
    }
    expect(sdk.pathsOf("receive loop")).toEqual(
      ["a", "b"].map((root) => `${root} > send loop > receive loop`),
    );
    expect(sdk.pathsOf("commit loop")).toEqual(
      ["a", "b"].map((root) => `${root} > send loop > work > commit loop`),
    );
    expect(sdk.named("commit loop")[1]!.attributes).toMatchObject({
      "messaging.operation.type": "settle",
      "messaging.consumer.group.name": "loop",
      "messaging.kafka.offset": 2,
    });
    expect(await sdk.points("messaging.client.consumed.messages")).toMatchObject([[{}, 2]]);
  });

  it("links a batch to its records", async () => {
    await createTopics("batches");
    await sendEach("batches", "a", "b");
    await using consumer = cluster.consumer();
    await consumer.assign([{ topic: "batches", from: "earliest" }]);
    await inSpan("poll", () => consumer.batches().next());
    expect(sdk.pathsOf("receive batches")).toEqual(["poll > receive batches"]);
    const { links, kind } = sdk.named("receive batches")[0]!;
    expect(kind).toBe(SpanKind.CLIENT);
    expect(links.map((link) => link.context.spanId)).toEqual(sdk.named("send batches").map(idOf));
  });
});

describe("a run", () => {
  it("nests each handler's work in its record's trace, and never in the span that started it", async () => {
    await createTopics("run");
    const baggage = propagation.setBaggage(
      context.active(),
      propagation.createBaggage({ user: { value: "ada" } }),
    );
    await context.with(baggage, () => sendEach("run", "a"));
    await cluster.producer().send({ topic: "run", value: "b", headers: { traceparent: "garbage" } });
    await using consumer = member("run", { autoCommitIntervalMs: 20 });
    const users: unknown[] = [];
    const running = inSpan("startup", async () => {
      await consumer.subscribe(["run"]);
      await consumer.run({
        eachRecord: async () => {
          await Promise.resolve();
          await inSpan("work", () => users.push(propagation.getActiveBaggage()?.getEntry("user")?.value));
        },
      });
    });
    await sdk.waitFor("process run", 2);
    await sdk.waitFor("commit run", 1);
    await consumer.close();
    await running;
    expect(sdk.pathsOf("work")).toEqual(["a > send run > process run > work", "process run > work"]);
    expect(users).toEqual(["ada", undefined]);
    expect(new Set(sdk.pathsOf("commit run"))).toEqual(new Set(["commit run"]));
    expect(sdk.named("process run")[0]!.kind).toBe(SpanKind.CONSUMER);
    expect(sdk.named("receive run")).toEqual([]);
  });

  it("continues the trace through retries, retry topics and dead letters", async () => {
    await createTopics("jobs");
    await sendEach("jobs", "a");
    await using consumer = member("jobs");
    await consumer.subscribe(["jobs"]);
    const running = consumer.run({
      eachRecord: () => Promise.reject(new RangeError("out of stock")),
      onError: retry({ attempts: 2, retryBackoffMs: 1 })
        .orElse(retryTopics({ delaysMs: [1] }))
        .orElse(deadLetter()),
    });
    await sdk.waitFor("send jobs-dlq", 1);
    await consumer.close();
    await running;
    expect(sdk.pathsOf("process jobs")).toEqual(Array(2).fill("a > send jobs > process jobs"));
    expect(sdk.pathsOf("send jobs-retry-1")).toEqual(["a > send jobs > process jobs > send jobs-retry-1"]);
    expect(sdk.pathsOf("send jobs-dlq")).toEqual(["a > send jobs > process jobs-retry-1 > send jobs-dlq"]);
    const failed = sdk.named("process jobs")[0]!;
    expect(failed.status).toEqual({ code: SpanStatusCode.ERROR, message: "out of stock" });
    expect(failed.events.map(({ name }) => name)).toEqual(["exception"]);
    const contexts = (await headersIn("jobs-dlq"))[0]!.filter((text) => text.startsWith("traceparent"));
    expect(contexts).toEqual([`traceparent=${traceparentOf(sdk.named("send jobs")[0]!)}`]);
    const ofJobs = { "messaging.destination.name": "jobs" };
    expect((await sdk.points("messaging.client.consumed.messages"))[0]).toMatchObject([ofJobs, 1]);
    const durations = await sdk.points("messaging.process.duration");
    expect(durations[0]).toMatchObject([{ ...ofJobs, "error.type": "RangeError" }, 2]);
  });

  it("links a batch to its records, and gives an undecodable record a span of its own", async () => {
    await createTopics("numbers");
    await sendEach("numbers", "1", "2", "{");
    const topics = [topic("numbers", { value: json() })];
    await using consumer = cluster.consumer({ groupId: "numbers", offsetReset: "earliest", topics });
    await consumer.subscribe();
    const running = consumer.run({ eachBatch: () => consumer.commit(), onError: deadLetter() });
    await sdk.waitFor("send numbers-dlq", 1);
    await consumer.close();
    await running;
    const [batch, undecodable] = sdk.named("process numbers");
    expect(sdk.pathOf(batch!)).toBe("process numbers");
    expect(batch!.attributes["messaging.batch.message_count"]).toBe(2);
    expect(batch!.links.map((link) => link.context.spanId)).toEqual(
      sdk.named("send numbers").slice(0, 2).map(idOf),
    );
    expect(sdk.pathsOf("commit numbers")[0]).toBe("process numbers > commit numbers");
    expect(undecodable!.attributes["error.type"]).toBe("UNDECODABLE_RECORD");
    expect(sdk.pathsOf("send numbers-dlq")).toEqual([
      "{ > send numbers > process numbers > send numbers-dlq",
    ]);
  });
});

it("a pipeline continues each record's trace in its results and dead letters", async () => {
  await createTopics("in", "out");
  await sendEach("in", "1", "2", "{", "3");
  const stopping = new AbortController();
  const running = inSpan("startup", () =>
    pipeline({
      ...cluster.connection,
      groupId: "pipeline",
      from: [topic("in", { value: json() })],
      eachRecord: ({ value }, output) => {
        output.send({ topic: "out", value: String(value) });
        if (value === 2) throw new Error("even");
      },
      onError: retry({ attempts: 2, retryBackoffMs: 1 }).orElse(deadLetter()),
      signal: stopping.signal,
    }),
  );
  const results = await sdk.waitFor("send out", 2);
  stopping.abort();
  await running;
  const paths = (to: string, ...roots: string[]) =>
    roots.map((root) => `${root} > send in > process in > send ${to}`);
  expect(sdk.pathsOf("send out")).toEqual(paths("out", "1", "3"));
  expect(sdk.pathsOf("send in-dlq")).toEqual(paths("in-dlq", "2", "{"));
  expect(await headersIn("out")).toEqual(results.map((span) => [`traceparent=${traceparentOf(span)}`]));
  expect(await sdk.points("messaging.client.consumed.messages")).toMatchObject([[{}, 4]]);
  expect(sdk.named("receive in")).toEqual([]);
});

it("Streams keeps the context in stateless operators and joins, and has none in state", async () => {
  await createTopics("words", "loud", "counts", "pairs");
  const [words, loud, pairs] = ["words", "loud", "pairs"].map((name) =>
    topic(name, { key: string(), value: string() }),
  );
  await using producer = cluster.producer();
  await producer.sendBatch(["a", "b"].map((value) => ({ topic: "words", key: "key", value })));
  const sent = sdk.named("send words").map((span) => [`traceparent=${traceparentOf(span)}`]);
  const app = new Streams("traced");
  const stream = app.stream(words!);
  const [first, second] = stream.filter(() => true).branch((word) => word === "a");
  first
    .merge(second)
    .mapValuesAsync(async (word) => word.toUpperCase())
    .map((word) => [word, word])
    .repartition("by-word")
    .to(loud!);
  first.join(second, { name: "both", beforeMs: 60_000, afterMs: 60_000, join: (a, b) => a + b }).to(pairs!);
  stream
    .groupByKey()
    .count("seen")
    .toStream()
    .mapValues(String)
    .to(topic("counts", { key: string(), value: string() }));
  const stateFolder = mkdtempSync(join(tmpdir(), "ottla-otel-"));
  onTestFinished(() => rmSync(stateFolder, { recursive: true, force: true }));
  const running = await inSpan("startup", () =>
    app.start({ ...cluster.connection, stateFolder, offsetReset: "earliest" }),
  );
  try {
    await until("the results", async () => (await recordsOf("loud")).length === 2, { intervalMs: 50 });
  } finally {
    await running.close();
  }
  expect(await headersIn("loud")).toEqual(sent);
  expect(await headersIn("pairs")).toEqual([sent[1]]);
  for (const name of ["counts", "traced-seen-changelog"]) {
    const headers = await headersIn(name);
    expect(headers).not.toEqual([]);
    expect(headers.flat().filter((text) => text.startsWith("traceparent"))).toEqual([]);
  }
  expect(sdk.ended.map(({ name }) => name)).toEqual(["send words", "send words", "startup"]);
});

it("the kafkajs replacement is left to the kafkajs instrumentation", async () => {
  await createTopics("kafkajs");
  const producer = new Kafka({ brokers: [cluster.bootstrap], logLevel: logLevel.NOTHING }).producer();
  await producer.connect();
  await producer.send({ topic: "kafkajs", messages: [{ value: "a" }] }).finally(producer.disconnect);
  expect(await headersIn("kafkajs")).toEqual([[]]);
  expect(sdk.ended).toEqual([]);
});

describe("instrument", () => {
  it("can be called twice, also in two copies, and be disabled while a record is in flight", async () => {
    await createTopics("twice");
    await using producer = cluster.producer();
    const send = () => producer.send({ topic: "twice", key: Buffer.from("ada"), value: "" });
    const copy: typeof import("./index.ts") = await import(`${new URL("index.ts?copy", import.meta.url)}`);
    const second = copy.instrument({ recordKeys: true });
    const sends = [send()];
    second.disable();
    second.disable();
    sends.push(send());
    instrumentation.disable();
    await Promise.all([...sends, send()]);
    expect(sdk.ended.map((span) => span.attributes["messaging.kafka.message.key"])).toEqual([
      "ada",
      undefined,
    ]);
    expect((await headersIn("twice")).map((headers) => headers.length)).toEqual([1, 1, 0]);
    expect(["start", "asyncEnd"].filter((event) => hasSubscribers(`tracing:ottla:send:${event}`))).toEqual(
      [],
    );
  });

  it("does not let a faulty tracer or propagator fail a record", async () => {
    await createTopics("faulty");
    await using producer = cluster.producer();
    const fail = (): never => {
      throw new Error("faulty");
    };
    const inject = vi.spyOn(propagation, "inject").mockImplementation(fail);
    await producer.send({ topic: "faulty", value: "a" });
    inject.mockRestore();
    using _broken = instrument({ tracerProvider: { getTracer: fail } });
    await producer.send({ topic: "faulty", value: "b" });
    expect(await headersIn("faulty")).toEqual([[], []]);
    expect(sdk.ended).toHaveLength(1);
  });
});

it("the channels have the events of a traced promise, for any subscriber", async () => {
  await using producer = cluster.producer();
  const events: string[] = [];
  const note = (name: string) => () => void events.push(name);
  const names = ["start", "end", "error", "asyncStart", "asyncEnd"] as const;
  const subscriber = Object.fromEntries(names.map((name) => [name, note(name)]));
  const channel = tracingChannel("ottla:send");
  channel.subscribe(subscriber as never);
  await producer.send({ topic: "", value: "" }).catch(note("rejected"));
  channel.unsubscribe(subscriber as never);
  expect(events).toEqual([...names, "rejected"]);
});
