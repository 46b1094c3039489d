// test: dead letters and delivery counts for the console's tests of queues.
import { onTestFinished, vi } from "vitest";
import type { Producer, ShareDelivery } from "../../client/index.ts";
import { Survey } from "../../tools/operations/survey/survey.ts";

/** The headers of a letter from `emails`. */
export function letterHeaders(facts: object, prefix = "ottla-error-"): Record<string, string> {
  const all = Object.entries({ topic: "emails", partition: 0, offset: 0, ...facts });
  return Object.fromEntries(all.map(([name, value]) => [prefix + name, String(value)]));
}

/** Writes a worker's letters about the offsets from 0, whose errors are "job 0" and so on. */
export async function bury(producer: Pick<Producer, "send">, length: number, facts = {}): Promise<void> {
  await Promise.all(
    Array.from({ length }, (_, offset) => {
      const failure = { group: "mailers", offset, attempts: 5, class: "TypeError", message: `job ${offset}` };
      const headers = letterHeaders({ ...failure, ...facts });
      return producer.send({ topic: "emails-dlq", partition: 0, value: "job", headers });
    }),
  );
}

/** Until the test ends, the console gets these counts for partition 0 of every queue. */
export function reportCounts(counts: Partial<ShareDelivery>): void {
  const { groups } = Survey.prototype;
  const spy = vi.spyOn(Survey.prototype, "groups").mockImplementation(async function (this: Survey, ids) {
    return (await groups.call(this, ids)).map((group) => {
      const shared = group.shared?.map((row) => ({
        ...row,
        delayed: 0,
        deleted: 0,
        ...(row.partition === 0 && counts),
      }));
      return { ...group, ...(shared && { shared }) };
    });
  });
  onTestFinished(() => spy.mockRestore());
}
