// test: the screen of `ottla watch`, line by line, for several sizes of the terminal.
import { describe, expect, it } from "vitest";
import { screenOf } from "./screen.ts";
import { painted, widthOf } from "./spans.ts";
import type { BrokerRow, PartitionRow, ShownEvent, WatchState } from "./state.ts";

const atMs = Date.UTC(2026, 0, 2, 12, 0, 30);

const broker = (id: number, further: Partial<BrokerRow> = {}): BrokerRow => ({
  id,
  state: "up",
  isController: false,
  term: 7,
  leads: 3,
  replicas: 9,
  lag: 0,
  inBytesPerSecond: 1_500,
  outBytesPerSecond: 0,
  cpuPercent: 4.6,
  memoryBytes: 120 * 2 ** 20,
  transactionSeconds: 0,
  ...further,
});
const silent: Partial<BrokerRow> = {
  state: "silent",
  term: null,
  leads: null,
  replicas: null,
  lag: null,
  inBytesPerSecond: null,
  outBytesPerSecond: null,
  cpuPercent: null,
  memoryBytes: null,
  transactionSeconds: null,
};

const partition = (topic: string, index: number, isr: number[], leader = isr[0] ?? -1): PartitionRow => ({
  topic,
  partition: index,
  leader,
  isr,
  replicas: [1, 2, 3],
});

const event = (ms: number, node: number, kind: string, text: string): ShownEvent => ({
  node,
  wallMs: atMs - 20_000 + ms,
  kind,
  text,
});

const state: WatchState = {
  atMs,
  clusterId: "iwxMzGegQbOinOjagJ4xZA",
  controller: 3,
  term: 7,
  problems: [],
  notes: [],
  eventsDropped: 0,
  brokers: [
    broker(1, silent),
    broker(2, { lag: 12_345, inBytesPerSecond: 30 * 2 ** 20 }),
    broker(3, { isController: true }),
  ],
  partitions: [
    partition("orders", 0, [2, 3]),
    partition("orders", 1, [3, 2]),
    partition("orders", 2, []),
    partition("payments", 0, [2, 3, 1]),
  ],
  events: [
    event(-9_000, 3, "topic-created", "topic orders created (3)"),
    event(0, 3, "session-connection-lost", "noticed: the controller lost its connection to broker 1"),
    event(204.4, 3, "session-expired", "session of broker 1 expired"),
    event(212, 3, "leader-moved", "leader of orders-0: broker 1 -> 2 (epoch 4)"),
    event(19_000, 1, "started", "node 1 started"),
  ],
  canary: {
    topic: "__ottla_canary",
    acknowledged: 1_234,
    lastWaitMs: 3.25,
    waitingMs: null,
    trouble: null,
    longest: { ms: 254, endedMs: atMs - 19_700 },
    slots: [null, 4, 30, 60, 254, 1_100, 4].map((waitMs) => ({ acknowledged: 5, waitMs })),
    slotMs: 500,
  },
};

const text = (of: WatchState, width: number, height: number | null): string[] =>
  screenOf(of, { width, height }, 60).map((line) => painted(line, false).trimEnd());

describe("the screen of ottla watch", () => {
  it("at 100 by 22", () => {
    expect(text(state, 100, 22)).toEqual([
      " ottla watch · 2 of 3 brokers up · controller 3, term 7 · 4 partitions                     13:00:30",
      "── brokers ─────────────────────────────────────────────────────────────────────────────────────────",
      "  id  role        state      term  leads/has      lag     in/s    out/s    cpu   memory",
      "  1   broker      silent        -          -        -        -        -      -        -",
      "  2   broker      up            7        3/9   12,345      30M        0     5%     120M",
      "▸ 3   controller  up            7        3/9        0     1.5K        0     5%     120M",
      "── partitions ───────────────────────────────────────────── 1 without a leader, 2 not all in sync ──",
      "  orders    0▸2,3 ✗1          1▸3,2 ✗1          2▸nobody ✗1,2,3",
      "  payments  0▸2,3,1",
      "── canary ─────────────────────── it writes to __ottla_canary, acks=all; disable with --no-canary ──",
      "  ·▁▃▄▆█▁",
      "  last wait 3.3 ms · longest 254 ms at 13:00:10 · 10.0 records/s · 1,234 written",
      "── timeline ────────────────────────────────────────────────────────────────────────────────────────",
      "  13:00:01.000            3  topic orders created (3)",
      "  13:00:10.000     +0 ms  3  noticed: the controller lost its connection to broker 1",
      "  13:00:10.204   +204 ms  3  session of broker 1 expired",
      "  13:00:10.212   +212 ms  3  leader of orders-0: broker 1 -> 2 (epoch 4)",
      "  13:00:29.000 +19000 ms  1  node 1 started",
      ...["", "", "", ""],
    ]);
  });

  it("at 80 by 16 has all of its parts, and the newest events", () => {
    const lines = text(state, 80, 16);
    expect(lines).toHaveLength(16);
    expect(lines[0]).toBe(" ottla watch · 2 of 3 brokers up · controller 3, term 7 · 4 partitions 13:00:30");
    expect(lines[3]).toBe("  1   broker     silent     -         -      -       -       -     -       -");
    expect(lines.at(-1)).toContain("node 1 started");
    expect(lines.filter((line) => line.startsWith("── "))).toHaveLength(4);
  });

  it("never is wider or higher than the terminal", () => {
    for (const [width, height] of [
      [100, 30],
      [80, 24],
      [40, 12],
      [20, 5],
      [1, 1],
    ] as const) {
      const lines = screenOf(
        {
          ...state,
          notes: ["a note that is a little longer than it should be"],
          problems: Array(5).fill("a problem that is a little longer than it should be"),
        },
        { width, height },
        0,
      );
      expect(lines).toHaveLength(height);
      for (const line of lines) expect(widthOf(line)).toBeLessThanOrEqual(width);
    }
  });

  it("shows all there is where there is no height", () => {
    const lines = text(state, 100, null);
    expect(lines.at(-1)).toContain("node 1 started");
    expect(lines).toHaveLength(18);
  });

  it("says what it could not find out, what it missed, and that nothing is written", () => {
    const empty: WatchState = {
      ...state,
      clusterId: null,
      controller: -1,
      term: null,
      brokers: [],
      partitions: [],
      events: [],
      canary: null,
      eventsDropped: 7,
      notes: ["no HTTP listener answers at 127.0.0.1:9094"],
    };
    const lines = text(empty, 80, 12).filter((line) => line !== "");
    expect(lines).toEqual([
      " ottla watch · no broker has answered yet",
      "  no HTTP listener answers at 127.0.0.1:9094",
      expect.stringMatching(/^── brokers ─+$/),
      "  id  role       state   term leads/has    lag    in/s   out/s   cpu  memory",
      expect.stringMatching(/^── partitions ─+$/),
      "  no topics yet",
      expect.stringMatching(/^── timeline ─+ 7 events were missed ──$/),
      "  nothing yet",
    ]);
  });

  it("does not claim that all is in sync while that is not known", () => {
    const whole = [partition("orders", 0, [1, 2, 3]), partition("orders", 1, [2, 3, 1])];
    const lines = (of: Partial<WatchState>) =>
      text({ ...state, partitions: whole, ...of }, 100, 22).slice(6, 8);
    const up = [1, 2, 3].map((id) => broker(id));
    expect(lines({ brokers: up })[0]).toMatch(/ all in sync ──$/);
    expect(lines({ brokers: up, controller: -1 })[0]).toMatch(/ as last known ──$/);
    // Broker 1 is silent.
    const [rule, map] = lines({ controller: -1 });
    expect(rule).toMatch(/ 1 led by a silent broker, as last known ──$/);
    expect(map).toBe("  orders  0▸1?,2,3   1▸2,3,1");
  });

  it("shows a wait while it lasts, and why the canary does not write", () => {
    const waiting = { ...state, canary: { ...state.canary!, waitingMs: 730 } };
    expect(text(waiting, 100, 22)[11]).toContain("  WAITING for 730 ms · longest 254 ms");
    const refused = { ...waiting, canary: { ...waiting.canary, trouble: "NOT_ENOUGH_REPLICAS" } };
    expect(text(refused, 100, 22)[11]).toContain("  WAITING for 730 ms (NOT_ENOUGH_REPLICAS) · longest");
    const troubled = { ...state, canary: { ...state.canary!, trouble: "TOPIC_AUTHORIZATION_FAILED" } };
    expect(text(troubled, 100, 22)[11]).toBe("  cannot write: TOPIC_AUTHORIZATION_FAILED");
  });

  it("has colours where there are some, and nothing that moves the cursor", () => {
    const sly = { ...state, events: [event(0, 1, "replica-offline", "broken\u001b[2J\r\ndisk")] };
    const lines = screenOf(sly, { width: 100, height: 22 }, 0);
    const plain = lines.map((line) => painted(line, false)).join("\n");
    expect(plain).not.toContain("\u001b");
    expect(plain).toContain("broken [2J  disk");
    const coloured = painted(lines[3]!, true);
    expect(coloured).toContain("\u001b[1;31msilent  \u001b[0m");
    expect(painted(lines[13]!, true)).not.toContain("\u001b[2J");
  });
});

describe("the map of partitions", () => {
  const many = (count: number, topics: number): PartitionRow[] =>
    Array.from({ length: topics }, (_, topic) =>
      Array.from({ length: count }, (_, index) =>
        partition(
          `topic-${String(topic).padStart(2, "0")}`,
          index,
          index === 5 ? [2] : [(index % 3) + 1, 2, 3],
        ),
      ),
    ).flat();
  const panel = (partitions: PartitionRow[]): string[] => {
    const lines = text({ ...state, partitions, canary: null }, 80, 30);
    const begin = lines.findIndex((line) => line.startsWith("── partitions"));
    return lines.slice(
      begin + 1,
      lines.findIndex((line) => line.startsWith("── timeline")),
    );
  };

  it("is a leader a partition where there are many", () => {
    expect(panel(many(100, 2))).toEqual([
      `  topic-00  ${"123122".padEnd(6)}${"123".repeat(22).slice(0, 62)}`,
      `${" ".repeat(12)}${"123".repeat(40).slice(2, 34)}`,
      `  topic-01  ${"123122".padEnd(6)}${"123".repeat(22).slice(0, 62)}`,
      `${" ".repeat(12)}${"123".repeat(40).slice(2, 34)}`,
    ]);
  });

  it("is counts, and the topics in trouble first, where there are too many", () => {
    const rows = [...many(100, 30), partition("zebra", 0, [])];
    const lines = panel(rows);
    expect(lines[0]).toBe("  3,001 partitions of 31 topics, led by nobody: 1  1: 1020  2: 1020  3: 960");
    expect(lines.at(-1)).toMatch(/^ {2}and \d+ more topics; --topic NAME shows just one$/);
    expect(lines.length).toBeLessThanOrEqual(12);
  });
});
