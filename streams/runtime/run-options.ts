// core: how an application runs.

import { ClientError } from "../../client/errors.ts";
import { type ConnectionOptions, connectionRules } from "../../client/options/connection-options.ts";
import {
  flag,
  type OptionRule,
  type OptionRules,
  oneOf,
  readOptions,
  whole,
} from "../../client/options/read-options.ts";
import { deadLetter, type FailurePolicy, policyRule, retry } from "../../client/run/failure-policy.ts";
import type { StreamsEvent } from "./events.ts";

export interface StreamsSettings extends Omit<ConnectionOptions, "onEvent"> {
  /**
   * `"exactlyOnce"`: results, entries and offsets become visible together, whatever fails in between. Readers
   * of the results need `isolation: "readCommitted"`. `"atLeastOnce"`: after a crash, the last records are
   * processed again.
   * @default "atLeastOnce"
   */
  readonly guarantee: "atLeastOnce" | "exactlyOnce";
  /**
   * Where the entries of tables are kept. Instances on one machine share it: each takes a folder of its own
   * in it. In a container it should be on a volume.
   * @default "ottla-state"
   */
  readonly stateFolder: string;
  /**
   * Longest time between two commits, in ms. Tables give on their changes with a commit. When no records are
   * left, a commit follows at once.
   * @default 100 with "exactlyOnce", otherwise 1_000
   */
  readonly commitIntervalMs: number | null;
  /**
   * What happens to a record that cannot be read or processed, or whose results cannot be written.
   * @default retry({ attempts: 3 }).then(deadLetter())
   */
  readonly onError: FailurePolicy;
  /**
   * How many other instances keep the entries of each task, too, so that they can go on with it at once.
   * @default 0
   */
  readonly copies: number;
  /**
   * Where to begin when the application has read nothing yet.
   * @default "earliest"
   */
  readonly offsetReset: "earliest" | "latest";
  /**
   * Operators with several topics take the oldest record first. So long they wait for a topic that has no
   * more, in ms.
   * @default 0
   */
  readonly idleWaitMs: number;
  /**
   * When no record has come for so long, windows close with the clock, in ms. Records that come later may
   * then be late. Null: windows wait for records.
   * @default null
   */
  readonly closeIdleAfterMs: number | null;
  /**
   * Records with a time that is further ahead of the clock have failed, in ms.
   * @default 3_600_000
   */
  readonly aheadMaxMs: number;
  /**
   * Replicas of internal topics; -1: as many as the cluster makes by default.
   * @default -1
   */
  readonly replicationFactor: number;
  /**
   * So many entries are kept in memory, at least. Others are read from disk.
   * @default 500_000
   */
  readonly cacheRows: number;
  /**
   * The group gives the tasks of an instance to others if it is not heard of for this time, in ms.
   * @default 10_000
   */
  readonly sessionTimeoutMs: number;
  /**
   * Keep the tasks for a restart: when it is closed, the instance stays in the group until `sessionTimeoutMs`
   * has passed. Otherwise others get its tasks at once.
   * @default false
   */
  readonly keepsTasks: boolean;
  /**
   * Host and port at which this instance answers queries of others about its entries, such as
   * `"10.0.0.5:7070"`. Whoever reaches it can read all tables. Null: it answers none.
   * @default null
   */
  readonly queryAddress: string | null;
  /**
   * Close the application on SIGINT (Ctrl-C) and SIGTERM. A second signal ends the process.
   * @default true for `run`, false for `start`
   */
  readonly closeOnSignal: boolean;
  /**
   * Called with what happens: tasks that begin and end, entries that are restored, records that fail.
   * @default null
   */
  readonly onEvent: ((event: StreamsEvent) => void) | null;
}

/** Options of `run` and `start`. Only `bootstrap` is required. */
export type StreamsOptions = Partial<Omit<StreamsSettings, "bootstrap">> &
  Pick<StreamsSettings, "bootstrap"> & {
    /** Aborting it closes the application. */
    readonly signal?: AbortSignal;
  };

const intMax = 2_147_483_647;

const text: OptionRule<string> = {
  defaultValue: "ottla-state",
  problem: (value) => (typeof value === "string" && value !== "" ? null : "the path of a folder"),
};

const address: OptionRule<string> = {
  defaultValue: undefined,
  problem: (value) => (typeof value === "string" && /^\S+:\d+$/.test(value) ? null : "host:port"),
};

const { onEvent: _, ...connection } = connectionRules;

function rulesFor(call: "run" | "start"): OptionRules<StreamsSettings> {
  return {
    ...connection,
    guarantee: oneOf(["atLeastOnce", "exactlyOnce"], "atLeastOnce"),
    stateFolder: text,
    commitIntervalMs: {
      defaultValue: null,
      problem: (value) => (value === null ? null : whole(0, intMax, 0).problem(value)),
    },
    onError: { ...policyRule, defaultValue: retry({ attempts: 3 }).then(deadLetter()) },
    copies: whole(0, 10, 0),
    offsetReset: oneOf(["earliest", "latest"], "earliest"),
    idleWaitMs: whole(0, intMax, 0),
    closeIdleAfterMs: {
      defaultValue: null,
      problem: (value) => (value === null ? null : whole(0, intMax, 0).problem(value)),
    },
    aheadMaxMs: whole(0, Number.MAX_SAFE_INTEGER, 3_600_000),
    replicationFactor: whole(-1, 32_767, -1),
    cacheRows: whole(0, Number.MAX_SAFE_INTEGER, 500_000),
    sessionTimeoutMs: whole(10, 86_400_000, 10_000),
    keepsTasks: flag(false),
    queryAddress: {
      defaultValue: null,
      problem: (value) => (value === null ? null : address.problem(value)),
    },
    closeOnSignal: flag(call === "run"),
    onEvent: {
      defaultValue: null,
      problem: (value) => (value === null || typeof value === "function" ? null : "a function, or null"),
    },
  };
}

/** Throws ClientError INVALID_OPTION. */
export function readStreamsOptions(call: "run" | "start", given: StreamsOptions): StreamsSettings {
  const { signal: _signal, ...plain } = given ?? {};
  const settings = readOptions<StreamsSettings>(call, rulesFor(call), given === undefined ? given : plain);
  if (settings.onError.stages.some(({ kind }) => kind === "retryTopics")) {
    const reason = "a record that waits in a topic would lose its place among the others";
    throw new ClientError("INVALID_OPTION", `${call}: onError: retryTopics is not possible here: ${reason}`);
  }
  return settings;
}

export function commitIntervalOf({ commitIntervalMs, guarantee }: StreamsSettings): number {
  return commitIntervalMs ?? (guarantee === "exactlyOnce" ? 100 : 1_000);
}
