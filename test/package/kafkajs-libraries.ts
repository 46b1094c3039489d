// test: programs whose libraries load `kafkajs` themselves. Each takes the brokers and the URL of the schema
// registry, and prints its results as JSON.

export const libraries = {
  "@kafkajs/confluent-schema-registry": "4.1.0",
  "@nestjs/common": "12.6.3",
  "@nestjs/core": "12.6.3",
  "@nestjs/microservices": "12.6.3",
  "@opentelemetry/api": "1.10.0",
  "@opentelemetry/context-async-hooks": "3.1.2",
  "@opentelemetry/core": "3.2.0",
  "@opentelemetry/instrumentation-kafkajs": "0.33.0",
  "@opentelemetry/sdk-metrics": "3.1.2",
  "@opentelemetry/sdk-trace": "3.1.2",
  "reflect-metadata": "0.2.2",
  rxjs: "7.8.2",
};

const telemetry = `
  const { context, metrics, propagation, trace } = require("@opentelemetry/api");
  const { AsyncLocalStorageContextManager } = require("@opentelemetry/context-async-hooks");
  const { W3CTraceContextPropagator } = require("@opentelemetry/core");
  const { KafkaJsInstrumentation } = require("@opentelemetry/instrumentation-kafkajs");
  const { MeterProvider, MetricReader } = require("@opentelemetry/sdk-metrics");
  const { TracerProvider } = require("@opentelemetry/sdk-trace");

  const ended = [];
  const nothing = async () => {};
  const keep = { onStart() {}, onEnd: (span) => ended.push(span), forceFlush: nothing, shutdown: nothing };
  const reader = new (class extends MetricReader { onForceFlush = nothing; onShutdown = nothing })();
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  propagation.setGlobalPropagator(new W3CTraceContextPropagator());
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [keep] }));
  metrics.setGlobalMeterProvider(new MeterProvider({ readers: [reader] }));
  new KafkaJsInstrumentation();
  // The instrumentation hooks "require", and NestJS uses "import".
  require("kafkajs");

  /** One line per span: its name and key, then its parent and links. */
  exports.spans = () => {
    const label = ({ name, attributes }) => [name, attributes["messaging.kafka.message.key"] ?? []].flat();
    const find = ({ spanId }) => label(ended.find((span) => span.spanContext().spanId === spanId));
    const parent = ({ parentSpanContext: id }) => (id ? ["in", ...find(id)] : []);
    const links = (span) => span.links.flatMap((link) => ["from", ...find(link.context)]);
    return ended.map((span) => [...label(span), ...parent(span), ...links(span)].join(" ")).sort();
  };
  exports.points = async (name) => {
    const { resourceMetrics } = await reader.collect();
    const all = resourceMetrics.scopeMetrics.flatMap((scope) => scope.metrics);
    return all.find(({ descriptor }) => descriptor.name === "messaging." + name).dataPoints;
  };`;

const traced = `
  import { Kafka, logLevel } from "kafkajs";
  import { points, spans } from "./telemetry.cjs";

  const kafka = new Kafka({ brokers: process.argv[2].split(","), logLevel: logLevel.NOTHING });
  const producer = kafka.producer();
  const transactional = kafka.producer({ transactionalId: "traced" });
  await Promise.all([producer.connect(), transactional.connect()]);
  const record = (topic, key) => ({ topic, messages: [{ key, value: "x" }] });
  await producer.send(record("single", "a"));
  await producer.sendBatch({ topicMessages: [record("single", "b"), record("batched", "c")] });
  const transaction = await transactional.transaction();
  await transaction.send(record("single", "d"));
  await transaction.sendBatch({ topicMessages: [record("single", "e")] });
  await transaction.commit();
  await Promise.all([producer.disconnect(), transactional.disconnect()]);

  async function consume(topic, handler, count) {
    const consumer = kafka.consumer({ groupId: topic });
    const done = Promise.withResolvers();
    await consumer.connect();
    await consumer.subscribe({ topic, fromBeginning: true });
    await consumer.run({ [handler]: async () => void (--count === 0 && done.resolve()) });
    await done.promise;
    await consumer.disconnect();
  }
  await Promise.all([consume("single", "eachMessage", 4), consume("batched", "eachBatch", 1)]);

  const total = async (name) =>
    (await points(name)).reduce((sum, { value }) => sum + (value.count ?? value), 0);
  const requests = (await points("client.operation.duration")).map(({ attributes: one }) => {
    return one["messaging.operation.name"] + " " + one["server.address"] + ":" + one["server.port"];
  });
  const counted = ["client.sent.messages", "client.consumed.messages", "process.duration"];
  const counts = await Promise.all(counted.map(total));
  console.log(JSON.stringify({ spans: spans(), counts, requests }));`;

const nest = `
  import "reflect-metadata";
  import { Controller, Module } from "@nestjs/common";
  import { NestFactory } from "@nestjs/core";
  import { ClientKafka, EventPattern, MessagePattern, RpcException, Transport } from "@nestjs/microservices";
  import { firstValueFrom, lastValueFrom } from "rxjs";
  import { spans } from "./telemetry.cjs";

  const event = Promise.withResolvers();
  class Shop {
    ordered(order) {
      event.resolve(order);
    }
    sum({ terms }) {
      if (terms.length === 0) throw new RpcException("nothing to add");
      return { sum: terms.reduce((a, b) => a + b) };
    }
  }
  class App {}
  const decorate = (name, decorator) =>
    decorator(Shop.prototype, name, Object.getOwnPropertyDescriptor(Shop.prototype, name));
  decorate("ordered", EventPattern("ordered"));
  decorate("sum", MessagePattern("sum"));
  Controller()(Shop);
  Module({ controllers: [Shop] })(App);

  const options = (groupId) => ({
    client: { brokers: process.argv[2].split(",") },
    consumer: { groupId },
    subscribe: { fromBeginning: true },
  });
  const settings = { transport: Transport.KAFKA, options: options("shop"), logger: ["error"] };
  const app = await NestFactory.createMicroservice(App, settings);
  const caller = new ClientKafka(options("caller"));
  caller.subscribeToResponseOf("sum");
  // Its consumer runs without a subscription.
  const emitter = new ClientKafka(options("emitter"));
  await Promise.all([app.listen(), caller.connect(), emitter.connect()]);

  await lastValueFrom(emitter.emit("ordered", { key: "1", value: { item: "tea" } }));
  const reply = await firstValueFrom(caller.send("sum", { terms: [1, 2, 3] }));
  const failure = await firstValueFrom(caller.send("sum", { terms: [] })).catch((error) => error.message);
  const order = await event.promise;
  await Promise.all([app.close(), caller.close(), emitter.close()]);
  console.log(JSON.stringify({ order, reply, failure, spans: [...new Set(spans())] }));`;

const schemas = `
  import { SchemaRegistry, SchemaType } from "@kafkajs/confluent-schema-registry";
  import { Kafka, logLevel } from "kafkajs";

  const registry = () => new SchemaRegistry({ host: process.argv[3] });
  const schema = { type: "record", namespace: "shop", name: "Order", fields: [{ name: "id", type: "int" }] };
  const { id } = await registry().register({ type: SchemaType.AVRO, schema: JSON.stringify(schema) });
  const kafka = new Kafka({ brokers: process.argv[2].split(","), logLevel: logLevel.NOTHING });
  const [producer, consumer] = [kafka.producer(), kafka.consumer({ groupId: "encoded" })];
  await Promise.all([producer.connect(), consumer.connect()]);
  await producer.send({ topic: "encoded", messages: [{ value: await registry().encode(id, { id: 7 }) }] });
  await consumer.subscribe({ topic: "encoded", fromBeginning: true });
  const decoded = Promise.withResolvers();
  const eachMessage = async ({ message }) => decoded.resolve(registry().decode(message.value));
  await consumer.run({ eachMessage });
  console.log(JSON.stringify(await decoded.promise));
  await Promise.all([producer.disconnect(), consumer.disconnect()]);`;

/** The topics that the programs use. */
export const topics = ["single", "batched", "ordered", "sum", "sum.reply", "encoded"];

/** Start them with `--require ./telemetry.cjs`. */
export const libraryPrograms = {
  "telemetry.cjs": telemetry,
  "traced.mjs": traced,
  "nest.mjs": nest,
  "schemas.mjs": schemas,
};
