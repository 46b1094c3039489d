// test: a producer whose transactional id the coordinator has forgotten, against fake brokers that behave as
// Ottla and as Apache Kafka do, and the renewal that keeps an idle producer's id.
import { describe, expect, it } from "vitest";
import { sleep } from "../../base/with-timeout.ts";
import { TransactionFixture } from "../../test/support/fakes/transaction-fixture.ts";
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
  const start = (): TransactionFixture => {
    const fixture = new TransactionFixture(protocol);
    fixture.transactions.revivesExpired = brokers === "Apache Kafka";
    return fixture;
  };

  it("leaves a fenced producer fenced, and a new one can take over", async () => {
    const fixture = start();
    const older = fixture.producer();
    const newer = fixture.producer();
    const newest = fixture.producer();
    await fixture.run(async () => {
      await write(older, "a");
      await write(newer, "b");
      fixture.transactions.ids.clear();
      await expect(write(older, "zombie")).rejects.toMatchObject(fenced);
      await expect(write(older, "zombie")).rejects.toMatchObject(fenced);
      expect(fixture.transactions.ids.size).toBe(0);
      await write(newest, "c");
      await expect(write(newer, "zombie")).rejects.toMatchObject(fenced);
      await write(newest, "d");
      await Promise.all([older.close(), newer.close(), newest.close()]);
    });
    expect(fixture.committed()).toEqual(["a", "b", "c", "d"]);
  });

  it("is not revived by a renewal", async () => {
    const fixture = start();
    const producer = fixture.producer({ transactionalIdRenewalMs: renewalMs });
    await fixture.run(async () => {
      await write(producer, "a");
      fixture.transactions.ids.clear();
      await sleep(fixture.cluster.client.clock, 1.5 * renewalMs);
      await expect(write(producer, "zombie")).rejects.toMatchObject(fenced);
      await producer.close();
    });
    expect(fixture.committed()).toEqual(["a"]);
  });

  it("leaves the outcome open of a commit whose response was lost", async () => {
    const fixture = start();
    let ends = 0;
    fixture.cluster.fault = ({ api }) =>
      api === "EndTxn" && ++ends === 1 ? { kind: "silence", carriedOut: true } : null;
    const producer = fixture.producer({ requestTimeoutMs: 500 });
    await fixture.run(async () => {
      const committing = write(producer, "a").catch((error: unknown) => error);
      await sleep(fixture.cluster.client.clock, 300);
      fixture.transactions.ids.clear();
      expect(await committing).toMatchObject({ ...fenced, mayHaveBeenWritten: true });
      await producer.close();
    });
    expect(fixture.committed()).toEqual(["a"]);
  });

  it("does not happen to an idle producer, whose renewals do not undo a takeover", async () => {
    const fixture = start();
    const { clock } = fixture.cluster.client;
    const older = fixture.producer({ transactionalIdRenewalMs: renewalMs });
    const newer = fixture.producer({ transactionalIdRenewalMs: renewalMs });
    await fixture.run(async () => {
      await write(older, "a");
      await write(newer, "b");
      const open = newer.beginTransaction();
      for (let round = 0; round < 3; round++) {
        await sleep(clock, 1.1 * renewalMs);
        expect(clock.wallMs() - fixture.transactions.ids.get("tx")!.updatedAtMs).toBeLessThan(renewalMs);
      }
      void open.send({ topic: "out", partition: 0, value: "c" });
      await open.commit();
      await expect(write(older, "zombie")).rejects.toMatchObject({ code: "PRODUCER_FENCED" });
      await Promise.all([older.close(), newer.close()]);
    });
    expect(fixture.committed()).toEqual(["a", "b", "c"]);
  });
});
