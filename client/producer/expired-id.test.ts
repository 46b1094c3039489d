// test: a producer whose transactional id the coordinator has forgotten, against fake brokers that behave as
// Ottla and as Apache Kafka do, and the renewal that keeps an idle producer's id.
import { describe, expect, it } from "vitest";
import { sleep } from "../../base/with-timeout.ts";
import { TransactionStage } from "../../test/support/fakes/transaction-fixture.ts";
import type { ProducerClient } from "./producer.ts";

const write = (producer: ProducerClient, value: string): Promise<void> =>
  producer.transaction((tx) => void tx.send({ topic: "out", partition: 0, value }));
const fenced = { code: "PRODUCER_FENCED", retriable: false, message: expect.stringMatching(/has expired/) };
const renewalMs = 60_000;

describe.each([
  ["newer", "Ottla"],
  ["older", "Ottla"],
  ["newer", "Apache Kafka"],
  ["older", "Apache Kafka"],
] as const)("an expired transactional id, in the %s protocol of %s", (protocol, brokers) => {
  const start = (): TransactionStage => {
    const stage = new TransactionStage(protocol);
    stage.transactions.revivesExpired = brokers === "Apache Kafka";
    return stage;
  };

  it("leaves a fenced producer fenced, and a new one can take over", async () => {
    const stage = start();
    const older = stage.producer();
    const newer = stage.producer();
    const newest = stage.producer();
    await stage.run(async () => {
      await write(older, "a");
      await write(newer, "b");
      stage.transactions.ids.clear();
      await expect(write(older, "zombie")).rejects.toMatchObject(fenced);
      await expect(write(older, "zombie")).rejects.toMatchObject(fenced);
      expect(stage.transactions.ids.size).toBe(0);
      await write(newest, "c");
      await expect(write(newer, "zombie")).rejects.toMatchObject(fenced);
      await write(newest, "d");
      await Promise.all([older.close(), newer.close(), newest.close()]);
    });
    expect(stage.committed()).toEqual(["a", "b", "c", "d"]);
  });

  it("is not revived by a renewal", async () => {
    const stage = start();
    const producer = stage.producer({ transactionalIdRenewalMs: renewalMs });
    await stage.run(async () => {
      await write(producer, "a");
      stage.transactions.ids.clear();
      await sleep(stage.cluster.client.clock, 1.5 * renewalMs);
      await expect(write(producer, "zombie")).rejects.toMatchObject(fenced);
      await producer.close();
    });
    expect(stage.committed()).toEqual(["a"]);
  });

  it("leaves the outcome open of a commit whose response was lost", async () => {
    const stage = start();
    let ends = 0;
    stage.cluster.fault = ({ api }) =>
      api === "EndTxn" && ++ends === 1 ? { kind: "silence", carriedOut: true } : null;
    const producer = stage.producer({ requestTimeoutMs: 500 });
    await stage.run(async () => {
      const committing = write(producer, "a").catch((error: unknown) => error);
      await sleep(stage.cluster.client.clock, 300);
      stage.transactions.ids.clear();
      expect(await committing).toMatchObject({ ...fenced, mayHaveBeenWritten: true });
      await producer.close();
    });
    expect(stage.committed()).toEqual(["a"]);
  });

  it("does not happen to an idle producer, whose renewals do not undo a takeover", async () => {
    const stage = start();
    const { clock } = stage.cluster.client;
    const older = stage.producer({ transactionalIdRenewalMs: renewalMs });
    const newer = stage.producer({ transactionalIdRenewalMs: renewalMs });
    await stage.run(async () => {
      await write(older, "a");
      await write(newer, "b");
      const open = newer.beginTransaction();
      for (let round = 0; round < 3; round++) {
        await sleep(clock, 1.1 * renewalMs);
        expect(clock.wallMs() - stage.transactions.ids.get("tx")!.updatedAtMs).toBeLessThan(renewalMs);
      }
      void open.send({ topic: "out", partition: 0, value: "c" });
      await open.commit();
      await expect(write(older, "zombie")).rejects.toMatchObject({ code: "PRODUCER_FENCED" });
      await Promise.all([older.close(), newer.close()]);
    });
    expect(stage.committed()).toEqual(["a", "b", "c"]);
  });
});
