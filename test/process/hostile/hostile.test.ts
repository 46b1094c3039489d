// test: some thousand mutated requests against a running broker; `npm run hostile` sends 100,000.
import { describe, expect, it } from "vitest";
import { runHostile } from "./run.ts";

const count = Number(process.env.OTTLA_HOSTILE_REQUESTS ?? 5_000);

describe("hostile bytes", () => {
  it(`${count} mutated requests: the broker keeps running, serves others, and loses nothing`, {
    timeout: 60_000 + count * 20,
  }, async () => {
    const report = await runHostile({ count, seed: 7, onProgress: () => {} });
    expect(report).toMatchObject({ brokerDied: [], unexpected: [], broken: [], holds: true });
    expect(report.sent).toBe(count);
    expect(report.logins).toBeGreaterThan(count / 6);
    expect(report.answered).toBeGreaterThan(count / 20);
    expect(report.closedByBroker).toBeGreaterThan(count / 20);
  });
});
