// test: runs the JDBC sink against an empty database for each test.
import { afterAll, afterEach, beforeAll, beforeEach } from "vitest";
import type { SinkWriter } from "../../connect/connector.ts";
import { jdbcSink } from "../../connect/connectors/jdbc/jdbc-sink.ts";
import { type Flag, unstoredFlags } from "../../connect/flags.ts";
import { configTexts, requireOptions } from "../../connect/options.ts";
import type { SinkRecord } from "../../connect/record.ts";
import type { TestDatabase } from "./servers/database-server.ts";
import type { DatabaseKind, Databases } from "./servers/databases.ts";

type Options = Readonly<Record<string, unknown>>;

export interface Outcome {
  /** The reasons, by offset. */
  readonly rejected: Record<number, string>;
  readonly warnings: string[];
  /** Those that are raised now. */
  readonly flags: () => Flag[];
}

export interface OpenSink extends Outcome, AsyncDisposable {
  readonly writer: SinkWriter;
}

/** Records of the topic `t`, with offsets that count up from `first`. */
export function recordsOf(given: readonly Partial<SinkRecord>[], first = 0): SinkRecord[] {
  return given.map((record, index) => {
    const origin = { topic: record.topic ?? "t", partition: record.partition ?? 0, offset: first + index };
    const empty = {
      timestamp: null,
      key: null,
      keySchema: null,
      value: null,
      valueSchema: null,
      headers: [],
    };
    return {
      ...empty,
      ...origin,
      id: `${origin.topic}-${origin.partition}-${origin.offset}`,
      origin,
      ...record,
    };
  });
}

export const valuesOf = (...values: readonly unknown[]): Partial<SinkRecord>[] =>
  values.map((value) => ({ value }));

export class SinkFixture {
  readonly kind: DatabaseKind;
  server!: Databases;
  db!: TestDatabase;

  /** Call this inside `describe`. */
  constructor(kind: DatabaseKind) {
    this.kind = kind;
    beforeAll(async () => {
      this.server = await kind.start();
    }, 200_000);
    beforeEach(async () => {
      this.db = await this.server.createDatabase();
    });
    afterEach(async () => await this.db[Symbol.asyncDispose]());
    afterAll(async () => await this.server?.[Symbol.asyncDispose]());
  }

  /** Opens the sink as an unprivileged user. By default no row waits for others.
   * `onReject` runs while the sink waits for the dead letter. `flagged` are the flags of an earlier run. */
  async open(
    options: Options = {},
    onReject?: () => Promise<void>,
    flagged: string[] = [],
  ): Promise<OpenSink> {
    const rejected: Record<number, string> = {};
    const warnings: string[] = [];
    const raised = new Map<string, Flag>();
    const flags = unstoredFlags((_problem, flag) => raised.set(flag.id, flag));
    for (const id of flagged) flags.raise({ id, problem: "" });
    const writer = await jdbcSink.definition.open!({
      options: requireOptions(
        jdbcSink.options,
        configTexts({ ...this.db.configFor("writer"), "constraint.wait.ms": 0, ...options }),
      ),
      skipsBadRecords: options["errors.tolerance"] === "all",
      connector: "sink",
      flags,
      originalValue: ({ value }: SinkRecord) => value,
      stalled: () => {},
      feeds: async () => [],
      caughtUp: async () => ({ ageMs: 0, pausedTopics: [] }),
      warn: (message: string) => void warnings.push(message),
      async reject({ offset }: SinkRecord, reason: string) {
        rejected[offset] = offset in rejected ? "rejected twice" : reason;
        await onReject?.();
      },
    } as never);
    return {
      writer,
      rejected,
      warnings,
      flags: () => [...flags.ids].map((id) => raised.get(id)!),
      [Symbol.asyncDispose]: async () => await writer[Symbol.asyncDispose]!(),
    };
  }

  async write(options: Options, records: readonly Partial<SinkRecord>[]): Promise<Outcome> {
    await using sink = await this.open(options);
    await sink.writer.write(recordsOf(records));
    await sink.writer.tick!();
    return sink;
  }

  /** Writes the records, and returns the text of the flags. */
  async problems(options: Options, records: readonly Partial<SinkRecord>[]): Promise<string> {
    return (await this.write(options, records))
      .flags()
      .map(({ problem }) => problem)
      .join(" ");
  }

  /** Each row as its values joined with `|`. */
  async rows(query = "SELECT * FROM t ORDER BY 1"): Promise<string[]> {
    return (await this.db.sql(query)).map((row) => Object.values(row).map(String).join("|"));
  }
}
