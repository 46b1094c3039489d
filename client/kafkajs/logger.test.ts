// test: the logger and the delivery of events, beside those of kafkajs.
import original, { type KafkaConfig, type LogEntry } from "kafkajs";
import { expect, it, vi } from "vitest";
import { visible } from "../../test/kafkajs/links.ts";
import { Kafka } from "./kafka.ts";

function logWith(Client: typeof original.Kafka | typeof Kafka, config: object): void {
  const root = new Client({ brokers: [], ...config } as KafkaConfig).logger();
  const loggers = [
    root,
    root.namespace("inherits"),
    root.namespace("own", 2),
    root.namespace("a").namespace("b"),
  ];
  for (const level of [undefined, 5, 0]) {
    if (level !== undefined) loggers[1]!.setLogLevel(level);
    for (const { error, warn, info, debug } of loggers)
      for (const write of [error, warn, info, debug]) write("text", { timestamp: "fixed", extra: 1 });
  }
}

it.each([
  [undefined, ""],
  [0, ""],
  [2, ""],
  [null, ""],
  [1, "debug"],
  [4, "nonsense"],
])("logs what kafkajs logs at level %s with KAFKAJS_LOG_LEVEL=%s", (logLevel, variable) => {
  vi.stubEnv("KAFKAJS_LOG_LEVEL", variable);
  const [theirs, ours] = [original.Kafka, Kafka].map((Client) => {
    const seen: unknown[] = [];
    const logCreator = (level: number) => (entry: LogEntry) => void seen.push([level, entry]);
    logWith(Client, { logLevel, logCreator });
    const spies = (["error", "warn", "info", "log"] as const).map((method) =>
      vi.spyOn(console, method).mockImplementation((line) => void seen.push([method, line])),
    );
    logWith(Client, { logLevel });
    for (const spy of spies) spy.mockRestore();
    return seen;
  });
  vi.unstubAllEnvs();
  expect(theirs).not.toEqual([]);
  expect(ours).toEqual(theirs);
});

it("delivers events like kafkajs, and logs the errors of listeners", async () => {
  const [theirs, ours] = await Promise.all(
    [original.Kafka, Kafka].map(async (Client) => {
      const seen: unknown[] = [];
      const logCreator = () => (entry: LogEntry) =>
        void seen.push([entry.label, entry.log.message, entry.log.eventName]);
      const { on, events, disconnect } = new Client({ brokers: [], logCreator }).admin();
      const remove = on(events.DISCONNECT, (event) => {
        seen.push({ ...event, id: typeof event.id, timestamp: typeof event.timestamp });
        remove();
      });
      on(events.DISCONNECT, () => Promise.reject(new Error("careless")));
      for (let round = 0; round < 2; round++) {
        await disconnect();
        await new Promise(setImmediate);
      }
      const refusal = await (async () => on("nonsense" as never, () => {}))().catch(visible);
      return { events, seen, refusal };
    }),
  );
  expect(theirs!.seen).toHaveLength(3);
  expect(ours).toEqual(theirs);
});
