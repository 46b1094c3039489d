// test: the jobs of the everyday load, and how a turn is measured, with a script in place of the client.
import { expect, it } from "vitest";
import { jobOf, orderEvents } from "./jobs.ts";
import { LoadClient, LoadFailure } from "./load-client.ts";

const job = jobOf("java", { work: "zstd" }, "plain:1", "orders");
const times = { warmupMs: 0, measureMs: 100 };

/** Exits when it has no answers left. */
function answering(...answers: string[]): LoadClient {
  return new LoadClient("java", "sh", ["-c", 'for one; do read -r _; echo "$one"; done', "sh", ...answers]);
}

it("has the same distinct events in every run", () => {
  const events = orderEvents();
  expect(new Set([...events, ...orderEvents()]).size).toBe(4_096);
  expect(events.every(({ length }) => length > 180 && length < 210)).toBe(true);
});

it("changes only the settings that the work needs", () => {
  expect(job).toMatchObject({ kind: "produce", partitions: 12 });
  expect(job.producer).toEqual({
    "bootstrap.servers": "plain:1",
    "compression.type": "zstd",
  });
  const producer = { "buffer.memory": "32768000" };
  const wide = jobOf("java", { work: "transactions", partitions: 1_000, producer }, "plain:1", "orders");
  expect(wide.producer).toMatchObject({ "buffer.memory": "32768000", "transactional.id": "orders" });
});

it("sends both producers and consumers to the secure listener", () => {
  const login = { bootstrap: "secure:2", caFile: "ca.pem", username: "u", password: "p" };
  const secure = { "bootstrap.servers": "secure:2", "security.protocol": "SASL_SSL" };
  expect(jobOf("java", { work: "readers", login }, "plain:1", "orders")).toMatchObject({
    producer: secure,
    consumer: secure,
  });
});

it("waits for the first operation, and leaves the lead-in out of the rate", async () => {
  await using client = answering("0", "0", "1", "9000", "9010", "9500");
  const { rate, operations } = await client.measure(job, [], times);
  expect(rate).toBeGreaterThan(0);
  expect(rate).toBeLessThan(120);
  expect(operations).toBe(9_500);
});

it("fails if a send fails, even after the measured time, or if the client exits", async () => {
  await expect(answering("0", "1", "2", "3", "timed out").measure(job, [], times)).rejects.toThrow(
    "timed out",
  );
  await expect(answering("0", "1").measure(job, [], times)).rejects.toThrow(LoadFailure);
});
