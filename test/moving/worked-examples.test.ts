// test: runs the commands of docs/guide/move.md and docs/operate/standby.md, and compares what they print
// with the pages. Times, sizes and ids may differ.
import { expect, it } from "vitest";
import { Admin, Consumer, Producer } from "../../client/index.ts";
import { kafkaFrom, kafkaLibs } from "../../tools/bench/systems/apache-kafka.ts";
import { type Block, blocksOf, commandsOf, readPages } from "../manual/pages.ts";
import { skipWhen } from "../parts/missing.ts";
import { ottla, ottlaJson, type RunningCommand, runCommand } from "../process/command.ts";
import { runCluster } from "../process/running-cluster.ts";
import { temporaryFolder } from "../support/folders.ts";
import { until } from "../support/until.ts";

const missing = await kafkaLibs().then(
  () => null,
  () => "Apache Kafka, which needs Java and Maven",
);
const timeout = 300_000;
const settings = { "offsets.topic.num.partitions": "1" };

function shapeOf(output: string): string {
  const varying = /\S+Z |\b[\d.]+ (\w?i?B|m?s|min)\b|(?<![\w-])[\w-]{22}(?![\w-])|.* offsets to go.*\n/g;
  return output.replace(varying, "").replace(/ +/g, " ").trim();
}

class Example implements AsyncDisposable {
  /** The mirrors that are running, oldest first. */
  readonly mirrors: RunningCommand[] = [];
  readonly blocks: Block[];
  readonly #addresses: Readonly<Record<string, string>>;
  readonly #saveTo = temporaryFolder();
  #defaults: string[] = [];

  constructor(path: string, addresses: Readonly<Record<string, string>>) {
    this.blocks = blocksOf(readPages(path)[0]!).filter(({ mode }) => mode === "fragment");
    this.#addresses = addresses;
  }

  /** Runs the page's next commands. The output that follows them is that of the last one. */
  async next(): Promise<void> {
    let output = "";
    for (const line of commandsOf(this.blocks.shift()!.text)) output = await this.run(line);
    if (this.blocks[0]?.language !== "text") return;
    expect.soft(shapeOf(output), output).toBe(shapeOf(this.blocks.shift()!.text));
  }

  async run(line: string): Promise<string> {
    const [program, ...words] = line
      .replace(/ +#.*/, "")
      .split(/[ =]/)
      .map((word) => this.#addresses[word] ?? word);
    if (program === "export") {
      this.#defaults = ["--bootstrap", words[1]!];
      return "";
    }
    const args = [
      ...words,
      ...this.#defaults,
      ...(words[1] === "recover" ? ["--save-to", this.#saveTo] : []),
    ];
    if (words[1] === "run") {
      const mirror = runCommand(args);
      this.mirrors.push(mirror);
      await until("it has caught up", () => mirror.output().includes("caught up"), { state: mirror.output });
      return mirror.output();
    }
    const { code, out, err } = await ottla(args);
    expect(code, out + err).toBe(0);
    const named = Object.entries(this.#addresses).reduce(
      (text, [name, address]) => text.replace(`cluster: ${address}\n`, `cluster: ${name}\n`),
      err,
    );
    // Only `recover` writes to standard error last. A slow machine adds lines of progress.
    const output = words[1] === "recover" ? named.replace("\n", () => `\n${out}`) : named + out;
    return output.replaceAll(this.#saveTo, "diverged-records").replace(/^(waiting|comparing)\b.*\n/gm, "");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.mirrors.map((mirror) => mirror.stop()));
  }
}

async function send(bootstrap: string, topic: string, length: number): Promise<void> {
  await using producer = new Producer({ bootstrap });
  await producer.sendBatch(
    Array.from({ length }, (_, id) => ({ topic, partition: 0, value: JSON.stringify({ id, cents: 1250 }) })),
  );
}

async function openShop(bootstrap: string): Promise<void> {
  await using admin = new Admin({ bootstrap });
  for (const [topic, partitions, records] of [
    ["orders", 6, 12_000],
    ["refunds", 1, 300],
  ] as const) {
    await admin.createTopics([{ name: topic, partitions, replicationFactor: 1 }]);
    await send(bootstrap, topic, records);
    await admin.alterGroupOffsets("billing", [{ topic, partition: 0, offset: 200 }]);
  }
}

async function expectShop(bootstrap: string, orders: number): Promise<void> {
  await using admin = new Admin({ bootstrap });
  await using consumer = new Consumer({ bootstrap });
  expect(await Array.fromAsync(consumer.range({ topic: "orders" }))).toHaveLength(orders);
  const offsets = async (): Promise<number[]> =>
    (await admin.listGroupOffsets("billing")).map(({ offset }) => offset);
  await expect.poll(offsets, { timeout: 60_000 }).toEqual([200, 200]);
}

function caughtUp(bootstrap: string): Promise<unknown> {
  const sinceMs = Date.now();
  return until(
    "the mirror has reported",
    async () => {
      const { topics } = await ottlaJson<{ topics: { state: string; caughtUpMs: number }[] }>([
        "mirror",
        "describe",
        "--bootstrap",
        bootstrap,
      ]);
      return topics.every(({ state, caughtUpMs }) => state === "MIRRORING" && caughtUpMs > sinceMs);
    },
    { timeoutMs: 90_000, intervalMs: 1_000 },
  );
}

it("moves a shop from Apache Kafka", { timeout, ...skipWhen(missing) }, async () => {
  await using kafka = await kafkaFrom(
    null,
    temporaryFolder(),
  )({
    brokers: 1,
    settings: { ...settings, "log.retention.hours": "720", "auto.create.topics.enable": "true" },
    environment: { KAFKA_ANCHOR_HEAP: "-Xmx512m -XX:TieredStopAtLevel=1" },
  });
  await using target = await runCluster({ brokers: 1, settings });
  const source = kafka.connection.bootstrap;
  await using example = new Example("docs/guide/move.md", {
    "kafka-1:9092": source,
    "ottla-1:9092": target.cluster.bootstrap,
  });
  await openShop(source);
  while (example.blocks.length > 0) await example.next();
  await expectShop(target.cluster.bootstrap, 12_000);
});

it("fails over, goes back, restores a topic and rehearses", { timeout }, async () => {
  await using first = await runCluster({ brokers: 1, settings });
  await using second = await runCluster({ brokers: 1, settings });
  const primary = first.cluster.bootstrap;
  const standby = second.cluster.bootstrap;
  await using example = new Example("docs/operate/standby.md", {
    "primary-1:9092": primary,
    "standby-1:9092": standby,
  });
  const mirrorCommand = example.blocks[0]!.text.trim();
  await openShop(primary);
  await example.next();
  await caughtUp(standby);
  await expectShop(standby, 12_000);
  await example.mirrors.pop()!.stop();
  await send(primary, "orders", 3);
  await first.cluster.kill(1);
  await example.next();

  await send(standby, "orders", 10);
  first.cluster.startBroker(1);
  await first.cluster.ready({ timeoutMs: 60_000 });
  await example.next();
  await example.next();
  await example.mirrors.pop()!.stop();
  await example.run(mirrorCommand);
  await caughtUp(standby);

  await first.admin.deleteTopics(["orders"]);
  await example.next();
  await example.mirrors.pop()!.stop();
  await expectShop(primary, 12_010);
  await caughtUp(standby);

  await example.next();
  await caughtUp(standby);
  await expectShop(standby, 12_010);
  expect(example.blocks).toEqual([]);
});
