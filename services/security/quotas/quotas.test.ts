// test: precedence and throttle times against what Kafka's classes returned, and the rates of connections.
import { readFileSync } from "node:fs";
import { describe, expect, it, vi } from "vitest";
import { limits } from "../../../base/limits.ts";
import { MemoryMetrics } from "../../../base/memory/metrics.ts";
import { realMetrics } from "../../../base/real/metrics.ts";
import { createVirtualWorld } from "../../../base/virtual/world.ts";
import { MutationQuotas } from "../../../cluster/controller/mutation-quotas.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import {
  type Quota,
  type QuotaEntity,
  type QuotaKey,
  quotaEntityKey,
} from "../../../proto/security/quota.ts";
import { findQuota, QuotaAccounts, type Quotas } from "../../../proto/security/quota-accounts.ts";
import { TurnClock } from "../../../test/support/coordinator/group-fixture.ts";
import { labelsOf, seriesOf } from "../../../tools/operations/status/node-metrics.ts";
import { resolveConfig } from "../../config/node-config.ts";
import { brokerQuotas } from "./broker-quotas.ts";
import { ClientQuotas } from "./client-quotas.ts";
import { ConnectionRates } from "./connection-rates.ts";
import { SampledRate } from "./sampled-rate.ts";

type Limit = QuotaEntity & { limit: number | null };
interface Check {
  user: string;
  clientId: string;
  atMs: number;
  bytes: number;
  partitions: number;
  strict: boolean;
  expected: unknown;
}
interface Case {
  name: string;
  kind: string;
  quotas: Limit[];
  checks: Check[];
}

const file = new URL("../../../test/security/kafka-cases.json", import.meta.url);
const { cases } = JSON.parse(readFileSync(file, "utf8")) as { cases: Case[] };
const casesOf = (kind: string): Case[] => cases.filter((one) => one.kind === kind);
const windows = { count: 11, sizeMs: 1000 };

function quotasOf(key: QuotaKey, changes: readonly Limit[]): Quotas {
  const quotas = new Map<string, Quota>();
  for (const { limit, ...entity } of changes) {
    if (limit === null) quotas.delete(quotaEntityKey(entity));
    else quotas.set(quotaEntityKey(entity), { entity, limits: { [key]: limit } });
  }
  return quotas;
}

function broker(quotas: Quotas) {
  const time = { ms: 0 };
  const clients = new ClientQuotas({ windows, quotas: () => quotas, nowMs: () => time.ms, onThrottle() {} });
  const connection = {};
  return {
    time,
    meter: (user: string, clientId = "app") => clients.meter(connection, `User:${user}`, clientId),
  };
}

describe("as in Kafka", () => {
  it.each(casesOf("quota"))("precedence: $name", ({ quotas, checks }) => {
    const all = quotasOf("producer_byte_rate", quotas);
    for (const { user, clientId, expected } of checks) {
      const found = findQuota(all, "producer_byte_rate", { principal: `User:${user}`, clientId });
      const countedBy = found && Object.keys(JSON.parse(found.account)).join(" and ");
      expect(found && { limit: found.limit, countedBy }).toEqual(expected);
    }
  });

  it.each(casesOf("throttle"))("throttle time: $name", ({ quotas, checks }) => {
    const { time, meter } = broker(quotasOf("producer_byte_rate", quotas));
    for (const { atMs, user, clientId, bytes, expected } of checks) {
      time.ms = atMs;
      const request = meter(user, clientId)!;
      request.produced(bytes);
      expect(request.throttleTimeMs, `at ${atMs} ms`).toBe(expected);
    }
  });

  it.each(casesOf("mutations"))("mutations: $name", ({ quotas, checks }) => {
    const all = quotasOf("controller_mutation_rate", quotas);
    const mutations = new MutationQuotas(11_000);
    for (const { atMs, user, clientId, strict, partitions, expected } of checks) {
      const version = { apiKey: apis.CreateTopics.key, apiVersion: strict ? 6 : 5 };
      const quota = mutations.forRequest(all, { ...version, principal: `User:${user}`, clientId }, atMs);
      expect({ accepted: quota.admit(partitions), throttleMs: quota.throttleTimeMs }).toEqual(expected);
    }
  });
});

describe("a broker's quotas", () => {
  it("do not count a fetch that they refuse", () => {
    const { meter } = broker(quotasOf("consumer_byte_rate", [{ user: "ann", limit: 1000 }]));
    expect(meter("ann")!.fetchBytesMax).toBe(10_000);
    expect(meter("ann")!.admitFetch(9_000)).toBe(true);
    const refused = meter("ann")!;
    expect([refused.admitFetch(3_000), refused.throttleTimeMs]).toEqual([false, 2_000]);
    expect(meter("ann")!.admitFetch(1_000)).toBe(true);
    expect(meter("bob")).toBeNull();
  });

  it("deliver a batch that is larger than the whole burst", () => {
    const { time, meter } = broker(quotasOf("consumer_byte_rate", [{ user: "ann", limit: 1000 }]));
    expect(meter("ann")!.admitFetch(1)).toBe(true);
    expect(meter("ann")!.admitFetch(50_000)).toBe(false);
    time.ms = 11_000;
    const request = meter("ann")!;
    expect([request.admitFetch(50_000), request.throttleTimeMs]).toEqual([true, 40_000]);
  });

  it("delay for request time by at most one window", () => {
    const { meter } = broker(quotasOf("request_percentage", [{ user: null, limit: 1 }]));
    const delays = [100, 5, 500].map((ms) => {
      const request = meter("ann")!;
      request.worked(ms);
      return request.throttleTimeMs;
    });
    expect(delays).toEqual([0, 500, 1000]);
  });

  it("have accounts of bounded size, however long the client id is", () => {
    const quotas = quotasOf("producer_byte_rate", [{ clientId: null, limit: 1000 }]);
    const client = { principal: "User:a", clientId: "\x01".repeat(32_000) };
    expect(findQuota(quotas, "producer_byte_rate", client)!.account.length).toBeLessThan(2_000);
  });

  it("keep a debt while a client invents ids, and forget idle accounts", () => {
    const accounts = new QuotaAccounts(() => new SampledRate(windows));
    accounts.of("debtor", 0).add(20_000, 0);
    for (let id = 0; id < limits.quotaAccountsMax + 10; id++) accounts.of(`id-${id}`, 1).add(1, 1);
    expect(accounts.size).toBe(limits.quotaAccountsMax);
    expect(accounts.of("debtor", 1).delayMs(1000, 1)).toBe(9_999);
    accounts.of("later", 12_000);
    expect(accounts.size).toBe(1);
  });
});

describe("new connections", () => {
  function rates(quotas: readonly Limit[], brokerRate: number | null, listeners: [string, number][] = []) {
    const world = createVirtualWorld({ seed: 1 });
    const { clock } = world.addNode("broker").start();
    const all = quotasOf("connection_creation_rate", quotas);
    const options = { clock, windows, quotas: () => all, brokerRate, listenerRates: new Map(listeners) };
    const connections = new ConnectionRates({ ...options, onThrottle() {} });
    /** For each of `count` simultaneous connections, how long it waited, or "closed". */
    return (count: number, listener: string, host: string): Promise<(number | string)[]> => {
      const startMs = clock.monotonicMs();
      const one = async (): Promise<number | string> =>
        (await connections.admit(listener, host)) ? Math.round(clock.monotonicMs() - startMs) : "closed";
      return world.run(Promise.all(Array.from({ length: count }, one)));
    };
  }

  it("wait their turn beyond the rate of the broker or the listener", async () => {
    const waits = await rates([], 2)(23, "A", "10.0.0.1");
    expect(waits.slice(19).map((ms) => Math.round(Number(ms) / 100))).toEqual([0, 5, 10, 15]);
    const open = rates([], null, [["A", 1]]);
    expect((await open(11, "A", "10.0.0.1")).at(-1)).toBeGreaterThanOrEqual(1000);
    expect(new Set(await open(50, "B", "10.0.0.1"))).toEqual(new Set([0]));
  });

  it("are closed beyond the rate of their address, however it is written", async () => {
    const open = rates(
      [
        { ip: "10.0.0.1", limit: 1 },
        { ip: null, limit: 2 },
      ],
      null,
    );
    const closed = async (host: string): Promise<number> =>
      (await open(25, "A", host)).filter((outcome) => outcome === "closed").length;
    expect(await closed("::ffff:10.0.0.1")).toBe(15);
    // One more may fit once the five have waited.
    expect(await closed("10.0.0.2")).toBeOneOf([4, 5]);
  });
});

it("a metric names throttled clients for a minute, however many ids one invents", async () => {
  const clock = new TurnClock();
  const metrics = realMetrics({ withProcess: false });
  const quotas = quotasOf("producer_byte_rate", [
    { user: "bob", limit: 100 },
    { clientId: null, limit: 100 },
  ]);
  const enforced = brokerQuotas(
    resolveConfig({ overrides: ["node.id=1"] }),
    { clock, metrics },
    () => quotas,
  );
  const named = async (): Promise<Record<string, string | number>[]> => {
    const name = "ottla_quota_delay_seconds";
    const series = seriesOf(await metrics.expose(), [name]).get(name) ?? [];
    return [...series].map(([labels, seconds]) => ({ ...labelsOf(labels), seconds }));
  };
  const oddId = 'a"},\\n\n';
  enforced.meter({}, "User:ada", "calm")!.produced(10);
  enforced.meter({}, "User:ada", oddId)!.produced(1_200);
  expect(await named()).toEqual([
    { principal: "User:ada", client_id: oddId, quota: "producer_byte_rate", seconds: 2 },
  ]);
  for (let id = 0; id < 2_000; id++) enforced.meter({}, "User:eve", `${id}`)!.produced(1_200);
  enforced.meter({}, "User:bob", "app")!.produced(4_000);
  expect((await named()).length).toBeLessThan(1_000);
  clock.advance(89_000);
  expect(await named()).toEqual([
    { principal: "User:bob", client_id: "", quota: "producer_byte_rate", seconds: 30 },
  ]);
  clock.advance(12_000);
  expect([await named(), clock.timers]).toEqual([[], []]);
});

it("the accounts of clients and addresses are forgotten without further requests", () => {
  const clock = new TurnClock();
  const quotas = new Map([
    ...quotasOf("producer_byte_rate", [{ clientId: null, limit: 100 }]),
    ...quotasOf("connection_creation_rate", [{ ip: null, limit: 100 }]),
  ]);
  const config = resolveConfig({ overrides: ["node.id=1"] });
  const enforced = brokerQuotas(config, { clock, metrics: new MemoryMetrics() }, () => quotas);
  using lookups = vi.spyOn(QuotaAccounts.prototype, "of");
  enforced.admit("PLAINTEXT", "10.0.0.1");
  clock.advance(5_000);
  enforced.meter({}, "User:bob", "app")!.produced(1);
  const sizesAfter = (ms: number): number[] => {
    clock.advance(ms);
    return (lookups.mock.contexts as QuotaAccounts<SampledRate>[]).map(({ size }) => size);
  };
  expect(sizesAfter(6_000)).toEqual([0, 1]);
  expect(sizesAfter(11_000)).toEqual([0, 0]);
  expect(clock.timers).toEqual([]);
});
