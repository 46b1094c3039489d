// test: `ottla transactions` against a real broker, with a transaction that is open and one that its
// coordinator has lost; and how `ottla consume` and `ottla produce` treat transactions.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { encodeRecordPart } from "../../../proto/kafka/codec.ts";
import { recordSchemas } from "../../../proto/kafka/record-schemas.ts";
import { type MainEnd, runMain } from "../../../test/support/commands/run-main.ts";
import { Cluster } from "../../../testing/cluster.ts";

let cluster: Cluster;
let topics = 0;

beforeAll(async () => {
  cluster = await Cluster.start({
    brokers: 1,
    settings: { "transaction.state.log.num.partitions": 1, "offsets.topic.num.partitions": 1 },
  });
});

afterAll(async () => {
  await cluster.stop();
});

async function newTopic(partitions = 1): Promise<string> {
  const topic = `orders-${++topics}`;
  await cluster.createTopic(topic, { partitions });
  return topic;
}

function ottla(args: readonly string[], input?: string): Promise<MainEnd> {
  const given = input === undefined ? {} : { input: [Buffer.from(input)] };
  return runMain([...args, "--bootstrap", cluster.bootstrap], given);
}

/** The standard error of `abort`, which names its cluster first. */
const abortErr = (line: string): string => `cluster: ${cluster.bootstrap}\n${line}\n`;

const linesOf = ({ out }: MainEnd): string[] => out.trimEnd().split("\n");

/** Leaves a transaction open. */
async function leaveOpen(transactionalId: string, topic: string): Promise<void> {
  const producer = cluster.producer({ transactionalId });
  await producer.beginTransaction().send({ topic, value: "open" });
}

async function valuesIn(topic: string, isolation: string, ...flags: string[]): Promise<string[]> {
  const args = ["consume", topic, "--from-beginning", "--to-end", "--raw", "--isolation-level", isolation];
  const { out, code } = await ottla([...args, ...flags]);
  expect(code).toBe(0);
  return out === "" ? [] : out.trimEnd().split("\n");
}

describe("transactions", () => {
  it("are listed, described and aborted by their ids", async () => {
    const topic = await newTopic();
    await cluster.producer().send({ topic, value: "plain" });
    await leaveOpen("billing-1", topic);
    const done = cluster.producer({ transactionalId: "done" });
    await done.transaction((tx) => tx.send({ topic, value: "committed" }));

    const listed = await ottla(["transactions", "list"]);
    expect(linesOf(listed)).toEqual([
      expect.stringMatching(/^transactional id {2}state +producer {2}open for {2}partitions$/),
      expect.stringMatching(new RegExp(`^billing-1 +Ongoing +\\d+  \\d+ s +${topic}:0$`)),
      expect.stringMatching(/^done +(Prepare|Complete)Commit +\d+ {2}/),
    ]);
    const open = await ottla(["transactions", "list", "--state", "ongoing", "--json"]);
    expect(JSON.parse(open.out)).toMatchObject([{ transactionalId: "billing-1", state: "Ongoing" }]);
    const long = await ottla(["transactions", "list", "--open-for", "1h"]);
    expect(long).toMatchObject({ code: 0, err: "no transactions found\n" });

    const described = linesOf(await ottla(["transactions", "describe", "billing-1"]));
    expect(described[0]).toBe("transactional id billing-1  Ongoing");
    expect(described[1]).toMatch(/^producer \d+ {2}epoch \d+ {2}coordinator 1 \(127\.0\.0\.1:\d+\)$/);
    expect(described[2]).toMatch(/^open for \d+ s, timeout 1 min$/);
    expect(described[3]).toBe(`${topic}:0`);
    expect(await ottla(["transactions", "describe", "nobody"])).toMatchObject({
      code: 1,
      err: "ottla: no transaction with this id: nobody\n",
    });

    const producers = linesOf(await ottla(["transactions", "producers", topic]));
    expect(producers[0]).toMatch(/^topic +partition +producer {2}epoch {2}idle for {2}open from$/);
    expect(producers.filter((line) => / 1$/.test(line))).toHaveLength(1);

    expect(await valuesIn(topic, "read_committed", "--stable-only")).toEqual(["plain"]);
    const planned = await ottla(["transactions", "abort", "billing-1"]);
    expect(planned).toMatchObject({
      code: 0,
      err: abortErr("nothing was changed; add --execute to apply this"),
    });
    expect(await valuesIn(topic, "read_committed", "--stable-only")).toEqual(["plain"]);
    expect(await ottla(["transactions", "abort", "billing-1", "--execute"])).toMatchObject({ code: 0 });
    expect(await valuesIn(topic, "read_committed")).toEqual(["plain", "committed"]);
    // A producer that has nothing open is left alone.
    const nothing = await ottla(["transactions", "abort", "done", "--execute"]);
    expect(nothing.err).toBe(abortErr("no transaction is open: there is nothing to abort"));
    await done.transaction((tx) => tx.send({ topic, value: "more" }));
    expect(await valuesIn(topic, "read_uncommitted")).toEqual(["plain", "open", "committed", "more"]);
  });

  it("that their coordinator has lost are found and aborted", async () => {
    const topic = await newTopic();
    await leaveOpen("lost", topic);
    expect(await ottla(["transactions", "hanging", "--idle-for", "0s"])).toMatchObject({
      code: 0,
      out: "",
      err: "no hanging transactions\n",
    });
    // A tombstone makes the coordinator forget the id when it loads its records again.
    const key = encodeRecordPart(recordSchemas.TransactionLogKey, 0, { transactionalId: "lost" });
    const admin = cluster.producer({ clientId: "__admin_client" });
    await admin.send({ topic: "__transaction_state", key, value: null });
    await cluster.broker(1).kill();
    await cluster.broker(1).restart();
    await cluster.waitForReady();

    const found = await ottla(["transactions", "hanging", "--topic", topic, "--idle-for", "0s"]);
    expect(linesOf(found)[1]).toMatch(new RegExp(`^${topic} +0 +0 +\\d+ +\\d+ +\\d+ s$`));
    const abort = ["transactions", "abort", "--hanging", "--topic", topic, "--idle-for", "0s"];
    expect((await ottla(abort)).err).toBe(abortErr("nothing was changed; add --execute to apply this"));
    const other = ["transactions", "abort", "--hanging", "--topic", `${topic}:0`, "--idle-for", "0s"];
    const missed = await ottla([...other, "--start-offset", "1", "--execute"]);
    expect(missed.err).toBe(abortErr("no hanging transactions"));
    expect(linesOf(await ottla([...other, "--start-offset", "0"]))).toHaveLength(2);
    expect(await ottla([...abort, "--execute"])).toMatchObject({ code: 0, err: abortErr("aborted") });
    await cluster.producer().send({ topic, value: "after" });
    expect(await valuesIn(topic, "read_committed")).toEqual(["after"]);
  });

  it("show in the lag of a group where its readers wait", async () => {
    const topic = await newTopic();
    await cluster.producer().send({ topic, value: "plain" });
    await leaveOpen("holds", topic);
    await cluster.admin().alterGroupOffsets("readers", [{ topic, partition: 0, offset: 1 }]);
    const [head, row] = linesOf(await ottla(["group", "describe", "readers", "--offsets"])).slice(-2);
    expect(head).toMatch(/log end {2}open from {2}lag/);
    expect(row).toMatch(/ 0 +1 +0 +2 +1 +1 {2}-$/);
    await cluster.admin().fenceProducers(["holds"]);
    const [after] = linesOf(await ottla(["group", "describe", "readers", "--offsets"])).slice(-2);
    expect(after).not.toContain("open from");
  });

  it.each([
    [["abort"], "specify either transactional ids or --hanging"],
    [["abort", "a", "--hanging"], "specify either transactional ids or --hanging"],
    [["abort", "a", "--topic", "t"], "--topic and --idle-for require --hanging"],
    [["abort", "a", "--execute", "--dry-run"], "cannot be combined"],
    [["abort", "--hanging", "--topic", "t", "--start-offset", "3"], "and one partition"],
    [["list", "--state", "Sleepy"], "it should be one of Ongoing"],
    [["list", "--open-for", "long"], "it should be a duration like 90s"],
  ])("refuse %j", async (args, text) => {
    const { code, err } = await ottla(["transactions", ...args]);
    expect(err).toContain(text);
    expect(code).toBe(2);
  });
});

describe("produce --transactional-id", () => {
  const written = (topic: string) => valuesIn(topic, "read_committed");

  it("writes all records at once", async () => {
    const topic = await newTopic(3);
    const { code, out } = await ottla(
      ["produce", topic, "--transactional-id", "import"],
      "one\ntwo\nthree\n",
    );
    expect([code, out]).toEqual([0, expect.stringContaining("3 records written")]);
    expect((await written(topic)).sort()).toEqual(["one", "three", "two"]);
  });

  it("writes nothing if one is wrong", async () => {
    const topic = await newTopic();
    const args = ["produce", topic, "--format", "jsonl", "--transactional-id", "import"];
    const { code, out, err } = await ottla(args, '{"id":1}\n{"id":2}\n{"id"\n');
    expect(err).toMatch(/line 3: this is not JSON.*\. Nothing was written\n$/);
    expect([code, out]).toEqual([2, expect.stringContaining("0 records written")]);
    expect(await written(topic)).toEqual([]);
  });

  it("says so when it took too long", async () => {
    const topic = await newTopic();
    async function* slow(): AsyncGenerator<Uint8Array> {
      yield Buffer.from("one\n");
      await expect
        .poll(
          async () => (await cluster.admin().describeTransactions(["slow"], { skipMissing: true }))[0]?.state,
        )
        .toBe("CompleteAbort");
      yield Buffer.from("two\n");
    }
    const args = ["produce", topic, "--transactional-id", "slow", "--transaction-timeout", "100ms"];
    const { code, err } = await runMain([...args, "--bootstrap", cluster.bootstrap], { input: slow() });
    expect(err).toContain("--transaction-timeout");
    expect(code).toBe(1);
    expect(await written(topic)).toEqual([]);
  });

  it("names a topic that does not exist", async () => {
    const { code, err } = await ottla(["produce", "order", "--transactional-id", "import"], "one\n");
    expect(err).toMatch(
      /topic order: the cluster has no such topic.*to create it: .*ottla topic create order/,
    );
    expect(code).toBe(1);
  });

  it("says which timeout the brokers allow", async () => {
    const args = ["produce", await newTopic(), "--transactional-id", "long", "--transaction-timeout", "1h"];
    const { code, err } = await ottla(args, "one\n");
    expect(err).toMatch(/transaction\.max\.timeout\.ms[^.]*\. Nothing was written\n$/);
    expect(code).toBe(1);
  });

  it("needs acknowledgements of all", async () => {
    const args = ["produce", "t", "--transactional-id", "import", "--acks", "1"];
    expect(await ottla(args)).toMatchObject({ code: 2, err: expect.stringContaining("--acks all") });
  });
});
