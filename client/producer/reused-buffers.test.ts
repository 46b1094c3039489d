// test: a record has the bytes that its buffers held during the call, however long it waits afterwards.
import { expect, it } from "vitest";
import { TransactionFixture } from "../../test/support/fakes/transaction-fixture.ts";
import { runPipeline } from "../run/pipeline.ts";
import { ProducerClient } from "./producer.ts";
import type { ProducerRecord } from "./record.ts";

const expected = ["000", "111", "222"];

function sendFromOneBuffer(send: (record: ProducerRecord) => unknown): void {
  const buffer = Buffer.alloc(1);
  for (const digit of "012") {
    buffer.write(digit);
    send({ topic: "out", partition: 0, key: buffer, value: buffer, headers: { h: buffer } });
  }
  buffer.write("x");
}

function stored({ cluster }: TransactionFixture): string[] {
  const records = cluster.log("out", 0).records();
  return records.map(
    ({ key, value, headers }) => `${Buffer.concat([key!, value!, headers[0]?.value ?? key!])}`,
  );
}

it.each([
  ["is written at once", true, 1_000_000],
  ["waits for metadata", false, 1_000_000],
  ["waits for space in the buffer", true, 1_024],
])("a reused buffer does not change a record that %s", async (_, isTopicKnown, bufferBytes) => {
  for (const call of ["enqueue", "enqueueAll"]) {
    const fixture = new TransactionFixture("newer");
    const { client, bootstrap } = fixture.cluster;
    const producer = new ProducerClient(client, { bootstrap, bufferBytes });
    const large = { topic: "out", partition: 1, value: Buffer.alloc(2_000) };
    if (isTopicKnown) {
      await fixture.run(() => producer.send(large));
      producer.enqueue(large);
    }
    sendFromOneBuffer((record) =>
      call === "enqueue" ? producer.enqueue(record) : producer.enqueueAll("out", [record]),
    );
    await fixture.run(() => producer.close());
    expect(stored(fixture)).toEqual(expected);
  }
});

it("a reused buffer does not change the results of a pipeline", async () => {
  const fixture = new TransactionFixture("newer");
  fixture.write("in", 0, ["a"]);
  const stopping = new AbortController();
  const ended = runPipeline(fixture.cluster.client, {
    bootstrap: fixture.cluster.bootstrap,
    groupId: "g",
    from: ["in"],
    signal: stopping.signal,
    each: (_, output) => sendFromOneBuffer((record) => output.send(record)),
  });
  await fixture.until(() => fixture.committed().length === 3);
  stopping.abort();
  await fixture.world.run(ended);
  expect(stored(fixture).slice(0, 3)).toEqual(expected);
});
