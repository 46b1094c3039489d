// test: overloads one of three healthy brokers after another. Meanwhile the members of two groups are blocked
// now and then, and a proxy resets their connections or restarts. No broker may be set aside, no member may
// be removed, and the groups must read every record.
import { fork } from "node:child_process";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { freeFirstPort } from "../../../base/real/free-ports.ts";
import { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import { Producer } from "../../../client/index.ts";
import { Child } from "../../../tools/bench/child.ts";
import { portsOf } from "../../../tools/cli/launch/ports.ts";
import { seriesOf } from "../../../tools/operations/status/node-metrics.ts";
import { until } from "../../support/until.ts";
import { findProblems, GroupMembers, type MemberProcess } from "../group-members.ts";
import { createTopic, type RunningCluster, runCluster, temporaryFolder } from "../running-cluster.ts";
import { loads } from "./loads.ts";
import { ResettingProxy } from "./resetting-proxy.ts";

export interface OverloadOptions {
  readonly rounds: number;
  readonly seed: string;
  progress(line: string): void;
}

export interface OverloadReport {
  readonly resetConnections: number;
  readonly records: number;
  /** Empty if the run has passed. */
  readonly problems: readonly string[];
}

/** Three times what it takes to set a broker aside. */
export const roundMs = 30_000;

const ids = [1, 2, 3];
const topic = "steady";
const partitions = 6;
const protocols = ["classic", "consumer"] as const;
const delayMetric = "ottla_broker_delay_ms";
const retention = { "retention.bytes": 200_000_000, "segment.bytes": 50_000_000, "file.delete.delay.ms": 0 };

export async function runOverload(options: OverloadOptions): Promise<OverloadReport> {
  const firstPort = await freeFirstPort("127.0.0.1", ids.length);
  const behindProxy = (id: number): number => portsOf(firstPort, id).kafka + 5;
  const ofProxy = (id: number): number => behindProxy(id) + 1;
  await using proxy = new ResettingProxy(new Map(ids.map((id) => [ofProxy(id), behindProxy(id)])));
  await proxy.start();
  await using running = await runCluster({
    brokers: ids.length,
    firstPort,
    settings: {
      "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,PROXIED:PLAINTEXT",
      "log.retention.check.interval.ms": "2000",
      "ottla.group.disconnect.grace.ms": "7000",
    },
    settingsOf: ({ id, kafka }) => ({
      listeners: `PLAINTEXT://${kafka},PROXIED://127.0.0.1:${behindProxy(id)}`,
      "advertised.listeners": `PLAINTEXT://${kafka},PROXIED://127.0.0.1:${ofProxy(id)}`,
    }),
  });
  await createTopic(running.admin, topic, partitions, ids.length);
  using folder = temporaryFolder("ottla-overload-");
  await using groups = new GroupMembers(folder.path);
  const bootstrap = ids.map((id) => `127.0.0.1:${ofProxy(id)}`).join();
  options.progress(`seed ${options.seed}; the proxy listens on ${bootstrap}`);
  const defaults = { bootstrap, topic, sessionTimeoutMs: 45_000, instanceId: null, commitEvery: null };
  const members = protocols.flatMap((protocol) =>
    ids.map(() => groups.start({ ...defaults, protocol, groupId: protocol })),
  );
  await until("all members have partitions", () => members.every(({ owned }) => owned.length === 2));

  const overload = new Overload(running, proxy, members, options);
  await overload.run();
  const ends = (await running.admin.listOffsets({ topic, at: "latest" })).map(({ offset }) => offset);
  for (const groupId of protocols) await groups.readTo(groupId, ends);
  return {
    resetConnections: overload.resetConnections,
    records: ends.reduce((sum, end) => sum + end, 0),
    problems: [...harmIn(running), ...protocols.flatMap((one) => findProblems(groups.of(one), ends))],
  };
}

function harmIn({ cluster }: RunningCluster): string[] {
  const lines = ids.flatMap((id) => readFileSync(cluster.folder.logPath(id), "utf8").split("\n"));
  return lines.filter((line) => /a slow broker is set aside|removed a member/.test(line));
}

class Overload {
  resetConnections = 0;
  readonly #running: RunningCluster;
  readonly #proxy: ResettingProxy;
  readonly #members: readonly MemberProcess[];
  readonly #options: OverloadOptions;
  readonly #random: SeededRandom;

  constructor(
    running: RunningCluster,
    proxy: ResettingProxy,
    members: readonly MemberProcess[],
    options: OverloadOptions,
  ) {
    this.#running = running;
    this.#proxy = proxy;
    this.#members = members;
    this.#options = options;
    this.#random = new SeededRandom(options.seed);
  }

  async run(): Promise<void> {
    await using producer = new Producer({ bootstrap: this.#running.cluster.bootstrap });
    using _writer = setInterval(() => void producer.send({ topic, value: "steady" }), 50);
    for (let round = 1; round <= this.#options.rounds; round++) await this.#round(round);
  }

  async #round(round: number): Promise<void> {
    const { admin, cluster } = this.#running;
    const [kind, { replicas, configs }] = this.#random.pick(Object.entries(loads));
    const victim = this.#random.pick(ids);
    const name = `${kind}-${round}`;
    const order = [victim, ...ids.filter((id) => id !== victim)].slice(0, replicas);
    await admin.createTopics([{ name, replicaAssignments: [order], configs: { ...retention, ...configs } }]);
    const program = fork(`${import.meta.dirname}/load-main.ts`, [kind, cluster.bootstrap, name]);
    await using load = new Child(`the load ${name}`, program);
    const peaks = ids.map(() => 0);
    for (const endMs = performance.now() + roundMs; performance.now() < endMs; ) {
      await this.#disturb();
      for (const [at, id] of ids.entries()) peaks[at] = Math.max(peaks[at]!, await this.#delayOf(id));
    }
    load.ended.throwIfAborted();
    await load.stop();
    await admin.deleteTopics([name]);
    const harm = harmIn(this.#running).length;
    const result = `delays of up to ${peaks.join(", ")} ms; ${harm} problems so far`;
    this.#options.progress(`${round} of ${this.#options.rounds}: ${kind} on broker ${victim}: ${result}`);
  }

  /** One member is blocked meanwhile, for longer than its grace period. */
  async #disturb(): Promise<void> {
    const random = this.#random;
    const blocked = random.pick(this.#members).pause(random.between(1_500, 5_000));
    await sleep(random.between(0, 500));
    if (random.chance(0.2)) await this.#proxy.restart(random.between(100, 4_000));
    else {
      const share = random.pick([0.3, 1]);
      this.resetConnections += this.#proxy.reset(() => random.chance(share));
    }
    await blocked;
  }

  async #delayOf(id: number): Promise<number> {
    const response = await fetch(`http://${this.#running.cluster.broker(id).http}/metrics`);
    return Math.max(
      ...seriesOf(await response.text(), [delayMetric])
        .get(delayMetric)!
        .values(),
    );
  }
}
