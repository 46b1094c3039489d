// test: what the shop of a lifetime run was promised, and which losses the commands have announced. It hears
// only from applications and the operator, and shares no logic with the product.
import type { Acl } from "../../../proto/security/acl.ts";
import type { Stage } from "./stage.ts";

/** One record, or a transaction that writes the same value to several topics. */
export interface Write {
  readonly value: string;
  readonly writer: string;
  readonly topics: readonly string[];
  readonly begunMs: number;
  endedMs: number;
  outcome: "pending" | "acknowledged" | "aborted" | "unknown";
  /** "PARTITION@OFFSET" for each topic. */
  places: readonly string[];
  /** The topics in which its loss was announced. */
  readonly excused: Set<string>;
  /** True if it may be lost, but only from all its topics and from the state of Streams together. */
  isIndivisible?: boolean;
}

export interface FoundRecord {
  readonly key: string;
  readonly value: string;
  readonly place: string;
}

export class Ledger {
  /** The ACLs that the operator has created and not removed. */
  acls: Acl[] = [];
  /** By topic: the effective settings. */
  readonly settings = new Map<string, Record<string, string>>();
  readonly schemas = new Map<number, { readonly text: string; readonly atMs: number; isExcused: boolean }>();
  /** True while a topic may be back whose losses are not announced yet. */
  isRestoring = false;
  readonly #stage: Stage;
  readonly #writes = new Map<string, Write>();
  /** By "TOPIC VALUE": when its consumer handled it last. */
  readonly #handledMs = new Map<string, number>();
  /** By topic: records that were handled since then may come again. */
  readonly #repeatsSinceMs = new Map<string, number>();
  /** By value: when a job that was postponed is due. */
  readonly #dueMs = new Map<string, number>();
  #auditedMs = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  // ---- From the applications ----

  begin(writer: string, topics: readonly string[]): Write {
    const value = `${writer}/${this.#writes.size}`;
    const times = { begunMs: this.#stage.nowMs, endedMs: Number.POSITIVE_INFINITY };
    const write: Write = {
      value,
      writer,
      topics,
      ...times,
      outcome: "pending",
      places: [],
      excused: new Set(),
    };
    this.#writes.set(value, write);
    return write;
  }

  end(write: Write, outcome: Write["outcome"], places: readonly string[] = []): void {
    Object.assign(write, { outcome, places, endedMs: this.#stage.nowMs });
    if (outcome === "acknowledged") this.#stage.count("records acknowledged");
  }

  abandon(writer: string): void {
    for (const write of this.pending) if (write.writer === writer) this.end(write, "unknown");
  }

  get pending(): Write[] {
    return [...this.#writes.values()].filter(({ outcome }) => outcome === "pending");
  }

  acknowledgedSince(writer: string, sinceMs: number): number {
    return [...this.#writes.values()].filter(
      (one) => one.writer === writer && one.outcome === "acknowledged" && one.begunMs >= sinceMs,
    ).length;
  }

  /** False if the job has been postponed before. */
  postpone(value: string, delayMs: number): boolean {
    if (this.#dueMs.has(value)) return false;
    this.#dueMs.set(value, this.#stage.nowMs + delayMs);
    return true;
  }

  handle(topic: string, value: string): void {
    const { checks, nowMs } = this.#stage;
    const earlierMs = this.#handledMs.get(`${topic} ${value}`);
    this.#handledMs.set(`${topic} ${value}`, nowMs);
    try {
      if (topic === "jobs" && this.#dueMs.has(value))
        checks.hold(
          "lifetime: a postponed job waits, unless a command announced repeats",
          nowMs + 1 >= this.#dueMs.get(value)! || this.#repeatsSinceMs.has(topic),
          () => `${value} is due at ${this.#dueMs.get(value)}`,
        );
      checks.hold(
        "lifetime: a group repeats only what it had not committed, or what a command announced",
        earlierMs === undefined || earlierMs >= (this.#repeatsSinceMs.get(topic) ?? Number.POSITIVE_INFINITY),
        () => `${value} of ${topic} was already handled at ${earlierMs}`,
      );
    } catch (error) {
      this.#stage.fail(error);
    }
  }

  // ---- From the operator ----

  /** Excuses the writes that were in progress at some time between these two. */
  announceLoss(topic: string, fromMs: number, toMs: number): void {
    for (const write of this.#writes.values())
      if (write.endedMs >= fromMs && write.begunMs <= toMs && write.topics.includes(topic))
        write.excused.add(topic);
    if (topic === "_schemas")
      for (const schema of this.schemas.values()) schema.isExcused ||= schema.atMs >= fromMs;
  }

  /** Promises that the losses between these two times leave a consistent state. */
  announceCut(fromMs: number, toMs: number): void {
    for (const write of this.#writes.values())
      if (write.endedMs >= fromMs && write.begunMs <= toMs) write.isIndivisible = true;
  }

  /** Until the next audit. What the last one found committed may never come again. */
  allowRepeats(topics: readonly string[]): void {
    for (const topic of topics) this.#repeatsSinceMs.set(topic, this.#auditedMs);
  }

  addSchema(id: number, text: string): void {
    this.#stage.checks.hold(
      "lifetime: a schema id keeps its meaning",
      !this.schemas.has(id),
      () => `id ${id} was given out twice`,
    );
    this.schemas.set(id, { text, atMs: this.#stage.nowMs, isExcused: false });
  }

  // ---- The audit ----

  isExcused(topic: string, value: string): boolean {
    return this.#writes.get(value)?.excused.has(topic) ?? false;
  }

  isIndivisible(value: string): boolean {
    return this.#writes.get(value)?.isIndivisible ?? false;
  }

  /** True if the topic's groups have only moved forward since an audit before that time. */
  isSettled(topic: string, atMs: number): boolean {
    return this.#auditedMs <= atMs && !this.#repeatsSinceMs.has(topic);
  }

  /** `found` has the committed records of a checkpoint without problems, as "TOPIC VALUE". */
  checkCheckpoint(id: string, takenMs: number, found: ReadonlySet<string>): void {
    const { checks } = this.#stage;
    for (const { value, topics, outcome, endedMs, excused } of this.#writes.values()) {
      if (excused.size > 0 || this.isRestoring) continue;
      const present = topics.filter((topic) => found.has(`${topic} ${value}`));
      const isDue = outcome === "acknowledged" && endedMs < takenMs;
      checks.hold(
        "lifetime backup: a checkpoint has all that was acknowledged before it, and no partial transaction",
        present.length === 0 ? !isDue : present.length === topics.length && outcome !== "aborted",
        () => `${id}, taken at ${takenMs}, has ${value} (${outcome} at ${endedMs}) in [${present}]`,
      );
    }
  }

  /** Takes the committed records by topic. Returns the acknowledged ones that are gone, as "TOPIC VALUE". */
  checkRecords(found: ReadonlyMap<string, readonly FoundRecord[]>): string[] {
    const { checks } = this.#stage;
    const places = new Map<string, string>();
    for (const [topic, records] of found)
      for (const { value, place } of records) {
        const { outcome = "never sent" } = this.#writes.get(value) ?? {};
        const key = `${topic} ${value}`;
        checks.hold(
          "lifetime: no record is repeated, invented or visible after an abort",
          !places.has(key) && (outcome === "acknowledged" || outcome === "unknown"),
          () => `${key} (${outcome}) is at ${place}; before: ${places.get(key)}`,
        );
        checks.hold(
          "lifetime: a group skips no record",
          this.#handledMs.has(key),
          () => `${key} at ${place}`,
        );
        places.set(key, place);
      }
    const lost: string[] = [];
    for (const write of this.#writes.values()) {
      const { value, topics, outcome, excused } = write;
      const actual = topics.map((topic) => places.get(`${topic} ${value}`));
      if (write.isIndivisible)
        checks.hold(
          "lifetime backup: a restored transaction is whole or absent",
          actual.every(Boolean) || !actual.some(Boolean),
          () => `${value} is at [${actual}] in [${topics}]`,
        );
      const isDue = outcome === "acknowledged" || actual.some(Boolean);
      for (const [at, topic] of isDue ? topics.entries() : []) {
        const expected = write.places[at] ?? actual[at];
        checks.hold(
          "lifetime: a record stays at its offset, unless a command announced its loss",
          actual[at] === undefined ? excused.has(topic) : actual[at] === expected,
          () => `${topic} ${value}, ${outcome} at ${write.endedMs}, is at ${actual[at]}, not ${expected}`,
        );
        if (actual[at] !== undefined) excused.delete(topic);
        else if (outcome === "acknowledged" && write.endedMs > this.#auditedMs)
          lost.push(`${topic} ${value}`);
      }
    }
    this.#auditedMs = this.#stage.nowMs;
    this.#repeatsSinceMs.clear();
    return lost;
  }

  /** Compares what the two lists allow, on existing names and on names that nobody has used yet. */
  checkRights(found: readonly Acl[], topics: readonly string[]): void {
    const all = [...this.acls, ...found];
    const names = new Set([
      ...topics,
      ...all.flatMap(({ resourceName }) => [resourceName, `${resourceName}new`]),
    ]);
    for (const principal of new Set(all.map((one) => one.principal))) {
      const lists = [this.acls, found].map((acls) => acls.filter((one) => one.principal === principal));
      for (const type of ["TOPIC", "GROUP", "TRANSACTIONAL_ID", "CLUSTER"])
        for (const name of names) {
          const [granted, actual] = lists.map((acls) => operationsOn(acls, type, name));
          this.#stage.checks.hold(
            "lifetime: users have the rights that they were given",
            granted === actual,
            () => `${principal} may [${actual}] on ${type} ${name}, instead of [${granted}]`,
          );
        }
    }
  }
}

const operations = ["READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE_CONFIGS", "ALTER_CONFIGS"];

function operationsOn(acls: readonly Acl[], type: string, name: string): string {
  const matching = acls.filter(
    ({ resourceType, resourceName, patternType }) =>
      resourceType === type &&
      (patternType === "PREFIXED" ? name.startsWith(resourceName) : [name, "*"].includes(resourceName)),
  );
  const has = (permission: string, operation: string): boolean =>
    matching.some((one) => one.permission === permission && [operation, "ALL"].includes(one.operation));
  return operations.filter((one) => has("ALLOW", one) && !has("DENY", one)).join();
}
