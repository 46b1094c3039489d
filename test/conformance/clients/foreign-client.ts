// test: the calls that the tests make to foreign clients, and the protocol for clients in other processes:
// one line of JSON for each call and each response.
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";

export type Codec = "none" | "gzip" | "snappy" | "lz4" | "zstd";
export type GroupProtocol = "classic" | "consumer";

export interface SentRecord {
  readonly partition: number;
  readonly key: string;
  readonly value: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly timestamp: number;
}

export interface FoundRecord extends SentRecord {
  readonly offset: number;
}

export interface MemberState {
  readonly partitions: readonly number[];
  readonly values: readonly string[];
  /** The error that ended its reading. */
  readonly failure: string | null;
}

type Configs = Readonly<Record<string, string | null>>;

/**
 * Arguments and result of each call. The programs in ../python, ../java and ../go implement the same calls.
 */
export interface Calls {
  topics: [args: object, result: string[]];
  create: [args: { topic: string; partitions: number; replicas: number; configs: Configs }, result: null];
  /** The number of replicas of each partition. */
  describe: [args: { topic: string }, result: number[]];
  configs: [args: { topic: string }, result: Configs];
  /** `partitions`: the new number of partitions. */
  grow: [args: { topic: string; partitions: number }, result: null];
  alter: [args: { topic: string; configs: Configs }, result: null];
  delete: [args: { topic: string }, result: null];
  /** Returns when all records are acknowledged, with acks=all. */
  write: [args: { topic: string; codec: Codec; records: readonly SentRecord[] }, result: null];
  /**
   * Reads `count` records from the beginning of the topic, or fewer if there are no more within a time
   * limit.
   */
  read: [args: { topic: string; count: number }, result: FoundRecord[]];
  /** Starts a group member, which reads from the committed offsets, or from the beginning. */
  join: [args: { member: string; group: string; topic: string; protocol: GroupProtocol }, result: null];
  members: [args: object, result: Readonly<Record<string, MemberState>>];
  /** Commits what the member has read, and makes it leave its group. */
  leave: [args: { member: string }, result: null];
}

export interface ForeignClient {
  request<Call extends keyof Calls>(call: Call, args: Calls[Call][0]): Promise<Calls[Call][1]>;
  stop(): Promise<void>;
}

/** TLS if there is a CA, and a login if there is a mechanism. The files are PEM. */
export interface ClientSecurity {
  readonly caFile?: string;
  readonly certFile?: string;
  readonly keyFile?: string;
  readonly mechanism?: "PLAIN" | "SCRAM-SHA-256" | "SCRAM-SHA-512" | "OAUTHBEARER";
  readonly user?: string;
  readonly password?: string;
  readonly token?: string;
}

export interface ClientKind {
  readonly name: string;
  /** What is missing to run this client; null if nothing. */
  readonly missing: string | null;
  readonly codecs: readonly Codec[];
  readonly protocols: readonly GroupProtocol[];
  start(bootstrap: string): Promise<ForeignClient>;
}

/** A call failed. The message begins with Kafka's name of the error. */
export class FailedCall extends Error {}

const responseTimeoutMs = 45_000;
const linesKept = 40;

export class ProcessClient implements ForeignClient {
  readonly #name: string;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #responses: AsyncIterator<string>;
  readonly #errorLines: string[] = [];
  readonly #ended: Promise<unknown>;

  constructor(command: string, args: readonly string[]) {
    this.#name = [command, ...args].join(" ");
    this.#child = spawn(command, args);
    this.#ended = once(this.#child, "close").catch((error: Error) => this.#errorLines.push(error.message));
    this.#child.stdin.on("error", () => {});
    this.#responses = createInterface({ input: this.#child.stdout })[Symbol.asyncIterator]();
    createInterface({ input: this.#child.stderr }).on("line", (line) => {
      this.#errorLines.push(line);
      if (this.#errorLines.length > linesKept) this.#errorLines.shift();
    });
  }

  async request<Call extends keyof Calls>(call: Call, args: Calls[Call][0]): Promise<Calls[Call][1]> {
    return (await this.call(call, args)) as Calls[Call][1];
  }

  /** For calls that only one of the programs has. */
  async call(call: string, args: object): Promise<unknown> {
    this.#child.stdin.write(`${JSON.stringify({ call, ...args })}\n`);
    const timer = setTimeout(() => this.#child.kill("SIGKILL"), responseTimeoutMs);
    const { value, done } = await this.#responses.next();
    clearTimeout(timer);
    if (done) {
      await this.#ended;
      throw new Error(`${this.#name} did not respond to "${call}":\n${this.#errorLines.join("\n")}`);
    }
    const { result, error, text } = JSON.parse(value) as { result?: unknown; error?: string; text?: string };
    if (error !== undefined) throw new FailedCall(`${error}: ${text}`);
    return result;
  }

  async stop(): Promise<void> {
    this.#child.stdin.end();
    const timer = setTimeout(() => this.#child.kill("SIGKILL"), responseTimeoutMs);
    await this.#ended;
    clearTimeout(timer);
  }
}
