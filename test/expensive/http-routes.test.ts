// test: no HTTP request holds a broker's thread for long, fills its heap or moves a leader.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { realCodecs } from "../../base/real/codecs.ts";
import { buildBatch } from "../../proto/batch/build.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { withIdPrefix } from "../../proto/schemas/framing.ts";
import { allRoutes } from "../../registry/core/routes.ts";
import { until } from "../support/until.ts";
import { sharedIds } from "./expensive-schemas.ts";
import { type HttpCase, monitoringCases, registryCases, sendCase } from "./http-cases.ts";
import { HttpFixture, type Listener, validatedTopic } from "./http-fixture.ts";
import { holdMaxMs } from "./thread-hold.ts";

const slow = { timeout: 900_000 };
const unavailable = 503;
let fixture: HttpFixture;

beforeAll(async () => {
  fixture = await HttpFixture.start();
}, slow.timeout);
afterAll(() => fixture?.[Symbol.asyncDispose](), slow.timeout);

async function harmless(name: string, work: () => Promise<unknown>): Promise<void> {
  const leaders = await fixture.leaders();
  const { heldMs } = await fixture.holds.during(fixture.pids, work);
  expect(heldMs, `${name}: the longest hold in ms`).toBeLessThan(holdMaxMs);
  expect(await fixture.leaders(), `${name}: the leaders`).toEqual(leaders);
}

/** On a busy machine a request can miss its deadline, so it is sent again as clients would. */
async function check(listener: Listener, route: string, one: HttpCase): Promise<void> {
  const expected = [one.status].flat();
  const isAnswered = async (): Promise<boolean> => {
    const responses = await sendCase(fixture, listener, route, one);
    for (const { status, text } of responses)
      expect([...expected, unavailable], `${one.name}: ${text}`).toContain(status);
    return responses.some(({ status }) => expected.includes(status));
  };
  await harmless(one.name, () => until(`${one.name} is answered`, isAnswered, { timeoutMs: 180_000 }));
}

describe("expensive HTTP requests", slow, () => {
  it("have a case for every route", async () => {
    const { text } = await fixture.send("monitoring", "GET /none");
    const paths = text.split("the paths are")[1]!.match(/\/[\w/]+/g)!;
    const covered = (cases: Readonly<Record<string, readonly HttpCase[]>>): string[] =>
      Object.keys(cases)
        .filter((route) => cases[route]!.length > 0)
        .sort();
    expect(covered(monitoringCases)).toEqual(paths.map((path) => `GET ${path}`).sort());
    expect(covered(registryCases)).toEqual(allRoutes.toSorted());
  });

  it("make the brokers read a long _schemas", async () => {
    const first = { name: "the first change", path: "/mode/first", body: () => ({ mode: "READWRITE" }) };
    await check("registry", "PUT /mode/S", { ...first, status: 200 });
  });

  for (const [listener, cases] of [
    ["monitoring", monitoringCases],
    ["registry", registryCases],
  ] as const)
    for (const [route, list] of Object.entries(cases))
      it(`${listener}: ${route}`, async () => {
        for (const one of list) await check(listener, route, one);
      });

  it("validate records, however many a few kilobytes hold", async () => {
    const batch = (count: number, value: Uint8Array): Uint8Array => {
      const records = Array(count).fill({ key: null, value, timestamp: 1 });
      return buildBatch({ codecs: realCodecs, compression: "zstd", records });
    };
    const zeros = batch(1, withIdPrefix(sharedIds.small, Buffer.alloc(120 << 20)));
    const manyRecords = batch(300_000, withIdPrefix(sharedIds.small, Buffer.alloc(0)));
    const foreign = batch(1_000, withIdPrefix(sharedIds.denied, Buffer.alloc(0)));
    for (const [batches, errorCode] of [
      [[manyRecords, ...Array(8).fill(zeros)], ErrorCode.NONE],
      [Array(100).fill(foreign), ErrorCode.INVALID_RECORD],
    ] as const)
      await harmless(`error ${errorCode}`, async () => {
        expect(await fixture.produce(validatedTopic, batches)).toEqual(batches.map(() => errorCode));
      });
  });
});
