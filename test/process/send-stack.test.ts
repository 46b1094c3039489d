// test: the error of a rejected `send` names the function that awaited it, and arrives before `flush` ends.
import { expect, it } from "vitest";
import { Admin, Producer, type Transaction } from "../../client/index.ts";
import { Cluster } from "../../testing/index.ts";

async function setUp(cluster: Cluster, options = {}): Promise<Producer> {
  await using admin = new Admin(cluster.connection);
  await admin.createTopics([{ name: "small", configs: { "max.message.bytes": "100" } }]);
  return new Producer({ ...cluster.connection, logLevel: "silent", ...options });
}

const tooLarge = { topic: "small", value: "x".repeat(500) };

it("has the caller of a send that the broker refuses", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await using producer = await setUp(cluster);
  async function placeOrder(): Promise<void> {
    await producer.send(tooLarge);
  }
  async function placeOrders(): Promise<void> {
    await producer.sendBatch([tooLarge]);
  }
  for (const caller of [placeOrder, placeOrders]) {
    const error = await caller().catch((thrown) => thrown);
    expect(error).toMatchObject({ errorName: "MESSAGE_TOO_LARGE" });
    expect(error.stack).toContain(`at async ${caller.name} (`);
  }
});

it("has the caller of a send whose error was thrown many frames below it", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await using producer = await setUp(cluster);
  const descend = (depth: number): string => (depth > 0 ? descend(depth - 1) : JSON.parse("{"));
  async function placeOrder(): Promise<void> {
    await producer.send({
      topic: "small",
      get value() {
        return descend(Error.stackTraceLimit);
      },
    });
  }
  expect((await placeOrder().catch((thrown) => thrown)).stack).toContain("at async placeOrder (");
});

it("has the caller of a send in a transaction", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await using producer = await setUp(cluster, { transactionalId: "payer" });
  let stack: string | undefined;
  async function pay(transaction: Transaction): Promise<void> {
    try {
      await transaction.send(tooLarge);
    } catch (error) {
      stack = (error as Error).stack;
    }
  }
  await expect(producer.transaction(pay)).rejects.toMatchObject({ code: "TRANSACTION_ABORTED" });
  expect(stack).toContain("at async pay (");
});

it("rejects before a flush resolves", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await using producer = await setUp(cluster);
  let failures = 0;
  for (let at = 0; at < 3; at++) producer.send(tooLarge).catch(() => failures++);
  await producer.flush();
  expect(failures).toBe(3);
});
