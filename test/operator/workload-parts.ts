// test: the applications of `EverythingAtWork`. Each can be started again, and continues where it stopped.
//
// All but the teller and the source connector read the topic of orders, which holds the numbers 0, 1, 2, ...
// in Avro. Its schema changes every few orders, so that no cache can hide a registry that is away.
import { realClientEnv } from "../../base/real/client-env.ts";
import { pause } from "../../base/real/pause.ts";
import { Consumer, json, Producer, pipeline, string, topic } from "../../client/index.ts";
import type { ConnectionConfig } from "../../client/options/connection-options.ts";
import { ConnectWorker, sink, source } from "../../connect/index.ts";
import { avro } from "../../registry/index.ts";
import { Streams } from "../../streams/index.ts";
import { until } from "../support/until.ts";

const stepMs = 100;
const ordersPerStep = 3;
const ordersPerSchema = 60;
export const customers = 8;
export const groupProtocols = ["classic", "consumer"] as const;

/** What the applications have done, in all their runs. */
export class Ledger {
  /** The numbers below these have been acknowledged, committed or aborted, and yielded. */
  orders = 0;
  transfers = 0;
  events = 0;
  /** The orders that each group, and the sink connector, have been given. */
  readonly seen = { classic: new Set<number>(), consumer: new Set<number>(), sink: new Set<number>() };
  /** While false, nothing new is written, so that the readers can catch up. */
  isWriting = true;
}

export interface Run {
  /** The prefix of all topics, groups and transactional ids. */
  readonly name: string;
  readonly connection: ConnectionConfig;
  readonly stateFolder: string;
  readonly ledger: Ledger;
  readonly signal: AbortSignal;
}

export const customerOf = (number: number): string => `customer-${number % customers}`;
export const isAborted = (transfer: number): boolean => transfer % 3 === 2;

export function ordersTopic(name: string, version = 0) {
  const fields = [{ name: "number", type: "int" }] as const;
  const value = avro({ type: "record", name: "Order", doc: `version ${version}`, fields });
  return topic(`${name}.orders`, { key: string(), value });
}

/** The topics whose values are plain numbers. */
export const numbersTopic = (name: string, kind: "invoices" | "transfers" | "counts" | "events") =>
  topic(`${name}.${kind}`, { key: string(), value: json<number>() });

async function writeOrders({ name, connection, ledger, signal }: Run): Promise<void> {
  await using producer = new Producer(connection);
  let orders = ordersTopic(name, ledger.orders);
  for (; !signal.aborted && ledger.isWriting; await pause(stepMs, signal)) {
    if (ledger.orders % ordersPerSchema === 0) orders = ordersTopic(name, ledger.orders);
    const numbers = Array.from({ length: ordersPerStep }, (_, index) => ledger.orders + index);
    await Promise.all(
      numbers.map((number) => producer.send({ topic: orders, key: customerOf(number), value: { number } })),
    );
    ledger.orders += ordersPerStep;
  }
}

/** Writes each number to two partitions in a transaction, and aborts every third. */
async function transfer({ name, connection, ledger, signal }: Run): Promise<void> {
  await using producer = new Producer({ ...connection, transactionalId: `${name}-teller` });
  const transfers = numbersTopic(name, "transfers");
  for (; !signal.aborted && ledger.isWriting; await pause(2 * stepMs, signal)) {
    const value = ledger.transfers;
    const transaction = producer.beginTransaction();
    await Promise.all(
      [0, 1].map((partition) => transaction.send({ topic: transfers, partition, key: "", value })),
    );
    await (isAborted(value) ? transaction.abort() : transaction.commit());
    ledger.transfers++;
  }
}

async function readInGroup(run: Run, groupProtocol: (typeof groupProtocols)[number]): Promise<void> {
  const { name, connection, ledger, signal } = run;
  const orders = ordersTopic(name);
  const group = { groupId: `${name}-${groupProtocol}`, groupProtocol, offsetReset: "earliest" } as const;
  await using consumer = new Consumer({ ...connection, ...group, topics: [orders] });
  await consumer.subscribe([orders]);
  const read = async (): Promise<void> => {
    for await (const { value } of consumer) ledger.seen[groupProtocol].add(value.number);
  };
  await Promise.race([read(), aborted(signal)]);
}

function invoice({ name, connection, signal }: Run): Promise<void> {
  const invoices = numbersTopic(name, "invoices");
  return pipeline({
    ...connection,
    groupId: `${name}-invoicing`,
    from: [ordersTopic(name)],
    each: ({ key, value }, output) => output.send({ topic: invoices, key, value: value.number }),
    commitIntervalMs: 250,
    signal,
  });
}

/** Counts each customer's orders exactly once, through a repartition topic and a changelog. */
async function count({ name, connection, stateFolder, signal }: Run): Promise<void> {
  const app = new Streams(`${name}-counting`);
  app
    .stream(ordersTopic(name))
    .groupBy("customers", ({ number }) => customerOf(number))
    .count("orders")
    .to(numbersTopic(name, "counts"));
  const options = { guarantee: "exactlyOnce", commitIntervalMs: 250, stateFolder } as const;
  await using running = await app.start({ ...connection, ...options, onEvent: null });
  await Promise.race([running.ended, aborted(signal)]);
}

/** A worker in a group, with an exactly-once source and a sink that reads Avro. */
async function connect({ name, connection, ledger, signal }: Run): Promise<void> {
  const { bootstrap, onEvent: _, ...login } = connection;
  const connectors = {
    [`${name}-source`]: source({
      start: { next: 0 },
      async *read({ offset, signal: ended }) {
        for (let next = offset.next; !ended.aborted; await pause(2 * stepMs, ended)) {
          if (ledger.isWriting) ledger.events = Math.max(ledger.events, next + 1);
          for (; next < ledger.events; next++) yield { key: "", value: next, offset: { next: next + 1 } };
        }
      },
    }),
    [`${name}-sink`]: sink({
      write(records) {
        for (const { value } of records) ledger.seen.sink.add((value as { number: number }).number);
      },
    }),
  };
  const failure = Promise.withResolvers<never>();
  failure.promise.catch(() => {});
  await using worker = await ConnectWorker.start({
    settings: {
      "bootstrap.servers": String(bootstrap),
      listeners: "http://127.0.0.1:0",
      "group.id": `${name}-workers`,
      "config.storage.topic": `${name}.configs`,
      "offset.storage.topic": `${name}.offsets`,
      "offset.storage.partitions": 1,
      "status.storage.topic": `${name}.status`,
      "status.storage.partitions": 1,
    },
    connection: login,
    tasks: "here",
    connectors,
    env: realClientEnv({ logLevel: "error" }),
    onError: failure.reject,
  });
  // On a busy machine, the start stops waiting for the group before the worker has joined it.
  await until("the worker has joined its group", () => worker.herder.isReady);
  const configs = {
    [`${name}-source`]: { topic: `${name}.events`, "exactly.once.support": "required" },
    [`${name}-sink`]: {
      topics: `${name}.orders`,
      "value.converter": "io.confluent.connect.avro.AvroConverter",
    },
  };
  for (const [connector, config] of Object.entries(configs)) {
    // A later run must find them in the cluster.
    if (ledger.events > 0) break;
    const common = {
      "connector.class": connector,
      "key.converter": "org.apache.kafka.connect.storage.StringConverter",
    };
    await worker.put({ name: connector, config: { ...common, ...config }, initialState: "RUNNING" });
  }
  await Promise.race([failure.promise, aborted(signal)]);
}

function aborted(signal: AbortSignal): Promise<unknown> {
  return signal.aborted
    ? Promise.resolve()
    : new Promise((resolve) => signal.addEventListener("abort", resolve));
}

type Applications = Readonly<Record<string, (run: Run) => Promise<void>>>;

/** These end by themselves once `isWriting` is false. */
export const writers: Applications = { producer: writeOrders, teller: transfer };

export const others: Applications = {
  "classic group": (run) => readInGroup(run, "classic"),
  "consumer group": (run) => readInGroup(run, "consumer"),
  pipeline: invoice,
  Streams: count,
  Connect: connect,
};
