// test: `ottla watch` on a real cluster: a single report, continuous output as JSON and as text, and the
// timeline of a failover as server-sent events.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { describe, expect, it } from "vitest";
import { Admin } from "../../client/index.ts";
import { timelineKinds } from "../../services/timeline/timeline-kinds.ts";
import type { WatchState } from "../../tools/cli/watch/state.ts";
import { createTopic, inSync, type RunningCluster, runCluster } from "./running-cluster.ts";

const program = fileURLToPath(new URL("../../bin/ottla.mjs", import.meta.url));
const run = promisify(execFile);

interface Watcher extends AsyncDisposable {
  /** Waits for the next line. */
  next(): Promise<string>;
  /** Sends SIGTERM, and expects exit code 0. */
  end(): Promise<void>;
}

function startWatch(...args: string[]): Watcher {
  const stdio: ["ignore", "pipe", "inherit"] = ["ignore", "pipe", "inherit"];
  const child = spawn(process.execPath, [program, "watch", ...args], { stdio });
  const exited = once(child, "exit");
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return {
    async next() {
      const { value, done } = await lines.next();
      if (done) throw new Error("the watcher has ended");
      return value;
    },
    async end() {
      child.kill("SIGTERM");
      expect(await exited).toEqual([0, null]);
    },
    async [Symbol.asyncDispose]() {
      child.kill("SIGKILL");
      await exited;
    },
  };
}

/** The first value for which `condition` holds; rejects after a minute. */
async function until<T>(next: () => Promise<T>, condition: (value: T) => boolean): Promise<T> {
  let last: T | null = null;
  let timer: NodeJS.Timeout | undefined;
  const tooLate = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`not in 60 s; the last was ${JSON.stringify(last)}`)), 60_000);
  });
  try {
    for (;;) {
      last = await Promise.race([next(), tooLate]);
      if (condition(last)) return last;
    }
  } finally {
    clearTimeout(timer);
  }
}

async function restart({ cluster, admin }: RunningCluster, id: number, topic: string): Promise<void> {
  cluster.startBroker(id);
  await cluster.ready({ timeoutMs: 60_000, only: id });
  await inSync(admin, topic, 3);
}

/** The events of a node's timeline, as server-sent events, until the stream ends. */
async function* streamed(
  http: string,
  lastId: string | null,
): AsyncGenerator<{ id: string; kind: string; detail: object }> {
  const headers = { accept: "text/event-stream", ...(lastId === null ? {} : { "last-event-id": lastId }) };
  const response = await fetch(`http://${http}/timeline`, { headers });
  let text = "";
  for await (const piece of response.body!.pipeThrough(new TextDecoderStream())) {
    text += piece;
    for (let end = text.indexOf("\n\n"); end >= 0; end = text.indexOf("\n\n")) {
      const frame = text.slice(0, end);
      text = text.slice(end + 2);
      const id = /^id: (.+)$/m.exec(frame)?.[1];
      if (id !== undefined) yield { id, ...JSON.parse(/^data: (.+)$/m.exec(frame)![1]!) };
    }
  }
}

describe("ottla watch", () => {
  it("shows the state of a cluster once, as text and as JSON", { timeout: 240_000 }, async () => {
    await using running = await runCluster({ brokers: 3 });
    const { cluster, admin } = running;
    await createTopic(admin, "orders", 2, 3);
    const { stdout } = await run(process.execPath, [
      ...[program, "watch", "--once", "--json", "--data", cluster.folder.path],
    ]);
    const state = JSON.parse(stdout) as WatchState;
    expect(stdout.trimEnd().split("\n")).toHaveLength(1);
    expect(state.brokers.map(({ id, state }) => `${id} ${state}`)).toEqual(["1 up", "2 up", "3 up"]);
    for (const { term, memoryBytes, cpuPercent, replicas } of state.brokers) {
      expect(term).toBe(state.term);
      expect(memoryBytes!).toBeGreaterThan(2 ** 20);
      expect(cpuPercent!).toBeGreaterThanOrEqual(0);
      expect(replicas).toBe(2);
    }
    expect(state.brokers.filter(({ isController }) => isController).map(({ id }) => id)).toEqual([
      state.controller,
    ]);
    expect(state.partitions.map(({ topic, partition, isr }) => [topic, partition, isr.length])).toEqual([
      ["orders", 0, 3],
      ["orders", 1, 3],
    ]);
    expect(state.events.map(({ text }) => text)).toContain("topic orders created (2)");
    expect(state.canary).toBeNull();
    expect(state.notes).toEqual([]);
    // It finds the HTTP listeners two above the client ports. It must not write anything.
    const plain = await run(process.execPath, [program, "watch", "--once", "--bootstrap", cluster.bootstrap]);
    expect(plain.stdout).toContain("3 of 3 brokers up");
    expect(plain.stdout).toContain("▸ ");
    expect((await admin.listTopics({ internal: true })).map(({ name }) => name)).toEqual(["orders"]);
  });

  it("fails without a cluster, and can be stopped while nothing answers", {
    timeout: 60_000,
  }, async () => {
    // It accepts connections and never answers.
    await using silent = createServer((socket) => void socket.resume()).listen(0, "127.0.0.1");
    await once(silent, "listening");
    const where = `127.0.0.1:${(silent.address() as AddressInfo).port}`;
    for (const how of ["--plain", "--json"]) {
      const connected = once(silent, "connection");
      await using watcher = startWatch(how, "--bootstrap", where);
      await connected;
      await watcher.end();
      // It has not printed an error, as it would after its timeout.
      await expect(watcher.next()).rejects.toThrow("the watcher has ended");
    }
    const args = [program, "watch", "--once", "--bootstrap", where];
    const { code, stdout, stderr } = await run(process.execPath, args).catch((error) => error);
    expect([code, stdout]).toEqual([1, ""]);
    expect(stderr).toContain(`${where}: no answer within 5 s`);
  });

  it("shows a failover as it happens, and what the canary measures", { timeout: 240_000 }, async () => {
    // Long enough for several reports while a broker hangs.
    const settings = { "broker.session.timeout.ms": "10000", "replica.lag.time.max.ms": "30000" };
    await using running = await runCluster({ brokers: 3, settings });
    const { cluster, admin } = running;
    await createTopic(admin, "orders", 1, 3);
    const where = ["--data", cluster.folder.path];
    await using json = startWatch("--json", ...where);
    await using plain = startWatch("--plain", "--topic", "orders", "--no-canary", ...where);
    const state = async (): Promise<WatchState> => JSON.parse(await json.next()) as WatchState;
    const before = await until(state, ({ canary }) => (canary?.acknowledged ?? 0) > 5);
    expect(before.canary!.trouble).toBeNull();
    const leader = before.partitions[0]!.leader;
    // The failover after a kill alone can fit between two of the canary's records, so the broker hangs first.
    await inSync(admin, before.canary!.topic, 3);
    cluster.pause(leader);
    const stalled = await until(state, ({ canary }) => (canary!.waitingMs ?? 0) > 500);
    await cluster.kill(leader);
    const kinds = ["session-expired", "fenced", "leader-moved", "in-sync-changed"];
    await until(
      state,
      ({ brokers, partitions, events }) =>
        brokers.some(({ id, state: now }) => id === leader && now === "silent") &&
        partitions[0]!.leader !== leader &&
        partitions[0]!.isr.length === 2 &&
        kinds.every((kind) => events.some((event) => event.kind === kind)),
    );
    const resumed = await until(state, ({ canary }) => canary!.acknowledged > stalled.canary!.acknowledged);
    expect(resumed.canary!.longest!.ms).toBeGreaterThanOrEqual(stalled.canary!.waitingMs!);
    const leaderMoved = new RegExp(`leader of orders-0: broker ${leader} -> [123] \\(epoch \\d+\\)$`);
    await until(plain.next, (line) => leaderMoved.test(line));
    await restart(running, leader, "orders");
    await until(plain.next, (line) => line.endsWith(`broker ${leader} unfenced`));
    await until(state, ({ brokers }) => brokers.every((one) => one.state === "up"));
    await json.end();
    await plain.end();
  });

  it("serves its events as server-sent events, also after a restart of the node", {
    timeout: 240_000,
  }, async () => {
    await using running = await runCluster({ brokers: 3 });
    const { cluster, admin } = running;
    await createTopic(admin, "orders", 1, 3);
    const { http, id } = cluster.broker(2);
    let last: string | null = null;
    const kinds: string[] = [];
    for await (const event of streamed(http, null)) {
      last = event.id;
      kinds.push(event.kind);
      if (event.kind === "session-opened") break;
    }
    expect(kinds.slice(0, 1)).toEqual(["started"]);
    await cluster.kill(id);
    await restart(running, id, "orders");
    // The id belongs to another process, so the stream begins with the first event.
    for await (const event of streamed(http, last)) {
      expect(event.kind).toBe("started");
      expect(event.id).toMatch(/^0@/);
      expect(event.id.split("@")[1]).not.toBe(last!.split("@")[1]);
      break;
    }
  });

  it("has every kind of event, with the documented fields", {
    timeout: 300_000,
  }, async () => {
    await using running = await runCluster({ brokers: 3 });
    const { cluster, admin } = running;
    const seen = new Map<string, object[]>();
    const eventsNow = async () => {
      const all: { wallMs: number; kind: string; detail: { broker?: number } }[] = [];
      for (const { http } of cluster.brokers) {
        const response = await fetch(`http://${http}/timeline`).catch(() => null);
        if (response !== null) all.push(...((await response.json()) as { events: typeof all }).events);
      }
      return all;
    };
    const readEvents = async (): Promise<void> => {
      for (const { kind, detail } of await eventsNow()) seen.set(kind, [...(seen.get(kind) ?? []), detail]);
    };
    await createTopic(admin, "orders", 3, 3);
    await createTopic(admin, "gone", 1, 3);
    await admin.deleteTopics(["gone"]);
    await createTopic(admin, "moved", 1, 2);
    const [moved] = await admin.describeTopics(["moved"]);
    const [, kept] = moved!.partitions[0]!.replicas;
    await admin.alterPartitionReassignments([{ topic: "moved", partition: 0, replicas: [kept!] }]);
    await using json = startWatch("--json", "--data", cluster.folder.path);
    await until(json.next, (line) => ((JSON.parse(line) as WatchState).canary?.acknowledged ?? 0) > 5);
    const { leaderId } = await admin.describeQuorum();
    await readEvents();
    await cluster.kill(leaderId);
    const others = new Admin({ bootstrap: cluster.bootstrap });
    const orders = async () => {
      await new Promise((resolve) => setTimeout(resolve, 50));
      return await others.describeTopics(["orders"]);
    };
    await until(orders, ([topic]) => topic!.partitions.every(({ isr }) => isr.length === 2));
    await restart(running, leaderId, "orders");
    // Paused for longer than its session timeout: no connection closes, but heartbeats are missing.
    const [paused] = [1, 2, 3].filter((id) => id !== leaderId);
    const victim = (await others.describeQuorum()).leaderId === paused ? leaderId : paused!;
    cluster.pause(victim);
    await until(orders, ([topic]) => topic!.partitions.every(({ isr }) => isr.length === 2));
    const resumedMs = Date.now();
    cluster.resume(victim);
    // Until it hears from the controller, it answers that it is in sync.
    await until(eventsNow, (events) =>
      events.some(
        ({ wallMs, kind, detail }) => wallMs >= resumedMs && kind === "unfenced" && detail.broker === victim,
      ),
    );
    await inSync(admin, "orders", 3);
    await readEvents();
    const last = (async () => {
      for await (const { kind, detail } of streamed(cluster.broker(victim).http, null))
        seen.set(kind, [...(seen.get(kind) ?? []), detail]);
      // The connection is closed with the listener, in the middle of the response.
    })().catch(() => undefined);
    await cluster.stopBroker(victim);
    await last;
    await readEvents();
    await json.end();
    await others.close();
    // These need other faults or another broker. Tests of the controller and of replication cover them.
    const notHere = [
      "controller-resigned",
      "unclean-election",
      "truncated",
      "replica-offline",
      "unregistered",
      "broker-set-aside",
      "broker-reinstated",
    ];
    const missing = Object.keys(timelineKinds).filter((kind) => !seen.has(kind) && !notHere.includes(kind));
    expect(missing).toEqual([]);
    for (const [kind, details] of seen) {
      const { fields } = timelineKinds[kind as keyof typeof timelineKinds];
      for (const detail of details) expect([kind, ...Object.keys(detail)]).toEqual([kind, ...fields]);
    }
  });
});
