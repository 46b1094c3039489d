// test: which records of a batch are committed, or passed again, when its handler commits, pauses or returns.
import { describe, expect, it } from "vitest";
import type { ConsumerClient } from "../../client/consumer/consumer.ts";
import type { ConsumerRecord } from "../../client/consumer/consumer-record.ts";
import { marksIn } from "../../client/run/mark-usage.ts";
import { type EachBatch, FailedRecordError, type HandlerBatch } from "../../client/run/run-options.ts";
import { Shop, textOf } from "./shop-fixture.ts";

type Batch = HandlerBatch<ConsumerRecord>;
type Handler = EachBatch<ConsumerRecord>;

const letters = [..."abcdef"];
const automatic = { autoCommit: true, autoCommitIntervalMs: 100 };
const wordOf = ({ records }: Batch): string => records.map(({ value }) => textOf(value)).join("");

/** Hides from the run what the handler does with its context. */
const wrapped =
  (handler: Handler): Handler =>
  (batch, context) =>
    handler(batch, context);

function pauseBriefly(shop: Shop, consumer: ConsumerClient, batch: Batch): void {
  consumer.pause([batch]);
  void shop.sleep(200).then(() => consumer.resume([batch]));
}

describe("commit() partway through a batch", () => {
  it.each([
    [false, 0],
    [true, 2],
  ])("commits what is done at once, and the rest at the return (marks: %s)", async (marks, atOnce) => {
    const shop = await Shop.open(letters);
    await shop.run((consumer) => ({
      eachBatch: async ({ records }, { processed }) => {
        for (const { offset } of records) {
          if (marks) processed(offset);
          if (offset === 1) await consumer.commit().then(() => shop.sleep(5_000));
        }
      },
    }));
    expect(await shop.committed()).toBe(atOnce);
    await shop.pass(5_000);
    expect(await shop.committed()).toBe(6);
  });

  it("leaves out what a handler that marks keeps in its buffer", async () => {
    const shop = await Shop.open(letters);
    const consumer = await shop.run((own) => ({
      eachBatch: async (_batch, { processed }) => {
        processed(3);
        await own.commit();
      },
    }));
    await shop.cluster.run(consumer.close());
    expect(await shop.committed()).toBe(4);
  });

  it("is complete before the next batch starts", async () => {
    const shop = await Shop.open(letters);
    const found: (number | undefined)[] = [];
    await shop.run((consumer) => ({
      batchRecords: 2,
      eachBatch: async () => {
        found.push((await consumer.committed())[0]?.offset);
        await consumer.commit();
      },
    }));
    expect(found).toEqual([undefined, 2, 4]);
  });

  it.each([
    ["closes the consumer", (consumer: ConsumerClient) => consumer.close(), 6],
    ["seeks", (consumer: ConsumerClient) => consumer.seek(consumer.assignment()[0]!, "latest"), 6],
    ["names a failed record", () => Promise.reject(new FailedRecordError(4, "no price")), 4],
    ["fails", () => Promise.reject(new Error("no price")), 0],
  ])("covers what is finished if the handler then %s", async (_name, action, offset) => {
    const shop = await Shop.open(letters);
    await shop.run((consumer) => ({ eachBatch: () => consumer.commit().then(() => action(consumer)) }));
    expect(await shop.committed()).toBe(offset);
  });
});

describe("a handler that pauses before its first mark", () => {
  async function stored(outages: number, dress: (handler: Handler) => Handler, processedOn?: "mark") {
    const shop = await Shop.open(letters);
    let calls = 0;
    let text = "";
    const handlerOf =
      (consumer: ConsumerClient): Handler =>
      (batch, context) => {
        if (calls++ < outages) return pauseBriefly(shop, consumer, batch);
        text += wordOf(batch);
        context.processed(batch.records.at(-1)!.offset);
      };
    await shop.run((own) => ({ batchRecords: 2, processedOn, eachBatch: dress(handlerOf(own)) }), automatic);
    expect(await shop.committed()).toBe(6);
    return [text, shop.warnings.length];
  }

  it('gets the batch again each time with processedOn: "mark"', async () => {
    expect(await stored(8, wrapped, "mark")).toEqual(["abcdef", 0]);
  });

  it("gets it again without that option too, with a warning", async () => {
    expect(await stored(8, (handler) => handler)).toEqual(["abcdef", 1]);
    expect(await stored(8, wrapped)).toEqual(["abcdef", 1]);
    expect(await stored(8, (handler) => handler.bind({}))).toEqual(["abcdef", 1]);
  });

  it("gets batches that it had seemed to finish once it turns out to mark", async () => {
    const readsAll =
      (handler: Handler): Handler =>
      (batch, context) =>
        wordOf(batch) && handler(batch, context);
    expect(await stored(3, readsAll)).toEqual(["efabcdef", 2]);
  });

  it("keeps the batch if it closes the consumer instead", async () => {
    const shop = await Shop.open(letters);
    await shop.run((own) => ({ eachBatch: wrapped(() => own.close()) }), automatic);
    expect(await shop.committed()).toBe(0);
  });

  it("gets the batch again although it has left a record unmarked before", async () => {
    const shop = await Shop.open(letters);
    const words: string[] = [];
    await shop.run((consumer) => ({
      batchRecords: 2,
      eachBatch: wrapped((batch, { processed }) => {
        if (words.push(wordOf(batch)) === 2) pauseBriefly(shop, consumer, batch);
        else processed(batch.records[0]!.offset);
      }),
    }));
    expect(words).toEqual(["ab", "cd", "cd", "ef"]);
  });
});

it.each([
  ["takes no context", (handler: Handler) => handler, undefined, "abcdef", 1],
  ["is bound", (handler: Handler) => handler.bind({}), undefined, "abcdef", 1],
  ["declares it", wrapped, "return", "abcdef", 0],
  ["might mark", wrapped, undefined, "ababcdef", 2],
] as const)("a handler that finishes, pauses and %s advances", async (_name, dress, processedOn, ...want) => {
  const shop = await Shop.open(letters);
  let text = "";
  const handlerOf = (consumer: ConsumerClient) => (batch: Batch) => {
    text += wordOf(batch);
    pauseBriefly(shop, consumer, batch);
  };
  await shop.run((own) => ({ batchRecords: 2, processedOn, eachBatch: dress(handlerOf(own)) }), automatic);
  expect([text, shop.warnings.length, await shop.committed()]).toEqual([...want, 6]);
});

it("a handler that marks keeps its batch if it waits out its pause", async () => {
  const shop = await Shop.open(letters);
  const words: string[] = [];
  await shop.run((consumer) => ({
    eachBatch: async (batch, context) => {
      if (words.push(wordOf(batch)) > 2) return context.processed(5);
      consumer.pause([batch]);
      await shop.sleep(100);
      consumer.resume([batch]);
    },
  }));
  expect(words).toEqual(["abcdef", "abcdef", "abcdef"]);
});

it("a handler that pauses and works in the background advances", async () => {
  const shop = await Shop.open(letters);
  const words: string[] = [];
  await shop.run((consumer) => ({
    batchRecords: 2,
    eachBatch: wrapped((batch) => {
      pauseBriefly(shop, consumer, batch);
      void shop.sleep(100).then(() => words.push(wordOf(batch)));
    }),
  }));
  expect(words).toEqual(["ab", "ab", "cd", "ef"]);
});

it.each([
  ["async (batch, context) => { context.processed(1); }", "yes"],
  ["async eachBatch({ records }, { processed: done }) {}", "yes"],
  ["(b,c)=>{if(c.isStale())return;stats.processed(b)}", "no"],
  ["function (batch, { signal }) { stats.processed(1); }", "no"],
  ["async batch => stats.processed(batch)", "no"],
  ["async ({ records }) => store(records)", "no"],
  ["(batch, ...rest) => store(batch, ...rest)", "unknown"],
  ["(batch, context) => store(batch, context)", "unknown"],
  ["(batch, { signal, ...rest }) => store(batch, rest)", "unknown"],
  ["function (a, b) { return inner.apply(this, arguments); }", "unknown"],
  ["function () { [native code] }", "unknown"],
])("whether %s marks: %s", (source, marks) => {
  expect(marksIn(source)).toBe(marks);
});

describe('with processedOn: "mark"', () => {
  it("the rest comes again after any return, slowly if nothing was marked", async () => {
    const shop = await Shop.open(letters);
    const words: string[] = [];
    const eachBatch: Handler = (batch, { processed }) => words.push(wordOf(batch)) === 1 && processed(3);
    await shop.run(() => ({ processedOn: "mark", eachBatch }), automatic);
    expect([words, await shop.committed()]).toEqual([["abcdef", "ef", "ef", "ef"], 4]);
    expect(shop.warnings).toEqual([expect.stringContaining("call context.processed")]);
  });

  it("an explicit offset counts as a mark", async () => {
    const shop = await Shop.open(letters);
    const words: string[] = [];
    await shop.run((consumer) => ({
      processedOn: "mark",
      eachBatch: (batch) => {
        words.push(wordOf(batch));
        return consumer.commit([{ topic: "orders", partition: 0, offset: batch.records[0]!.offset + 3 }]);
      },
    }));
    expect(words).toEqual(["abcdef", "def"]);
  });

  it("a transaction does not commit unmarked records", async () => {
    const shop = await Shop.open(letters);
    await shop.run((consumer) => ({
      processedOn: "mark",
      eachBatch: () => shop.transactional.transaction((tx) => tx.sendOffsets(consumer)),
    }));
    expect(shop.errors[0]?.message).toContain("pass { offsets, group }");
    expect(await shop.committed()).toBe(undefined);
  });
});
