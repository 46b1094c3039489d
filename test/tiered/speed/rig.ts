// test: what the rows of main.ts share: the delayed store, clusters, Java clients and a few statistics.
import { fork } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { freeFirstPort } from "../../../base/real/free-ports.ts";
import { Admin } from "../../../client/index.ts";
import { Child } from "../../../tools/bench/child.ts";
import { cpuSecondsOfAll } from "../../../tools/bench/measure/machine.ts";
import { DevCluster } from "../../../tools/cli/launch/dev-cluster.ts";
import { type S3Server, startS3 } from "../../connect/servers/s3.ts";
import { until } from "../../support/until.ts";
import { topicMetric } from "../real/metrics.ts";
import { runJava } from "../real/programs.ts";

export const valueBytes = 1_000;

export interface Row {
  readonly name: string;
  readonly wanted: string;
  readonly reached: string;
  readonly isMet: boolean;
  /** How it was measured, and the figures behind the result. */
  readonly method: string;
}

export function progress(text: string): void {
  console.log(`${(performance.now() / 1_000).toFixed(0).padStart(4)} s  ${text}`);
}

export function percentile(values: readonly number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.ceil(share * values.length) - 1]!;
}

export const listed = (values: readonly number[], digits = 0): string =>
  values.map((value) => value.toFixed(digits)).join(", ");

export const change = (ratio: number): string => `${ratio < 1 ? "" : "+"}${(100 * (ratio - 1)).toFixed(1)} %`;

/** Runs both sides once per pair. The one that goes first alternates. */
export async function inPairs<Result>(
  pairs: number,
  first: (pair: number) => Promise<Result>,
  second: (pair: number) => Promise<Result>,
): Promise<[Result[], Result[]]> {
  const results: [Result[], Result[]] = [[], []];
  for (let pair = 0; pair < pairs; pair++)
    for (const side of pair % 2 === 0 ? [0, 1] : [1, 0])
      results[side]!.push(await [first, second][side]!(pair));
  return results;
}

export interface DelayedStore extends AsyncDisposable {
  readonly s3: S3Server;
  /** That of the relay. */
  readonly port: number;
}

export async function startDelayedStore(delayMs: number): Promise<DelayedStore> {
  const s3 = await startS3();
  const main = new URL("delay-main.ts", import.meta.url);
  const relay = new Child("the relay", fork(main, [`${s3.port}`, `${delayMs}`], { execArgv: [] }));
  const [{ port }] = await once(relay.process, "message");
  return {
    s3,
    port,
    async [Symbol.asyncDispose]() {
      await relay.stop();
      await s3[Symbol.asyncDispose]();
    },
  };
}

/** See Clients.java. */
export class JavaClients implements AsyncDisposable {
  readonly #program = runJava(new URL("Clients.java", import.meta.url));
  readonly #responses = this.#program.lines[Symbol.asyncIterator]();

  async call(command: string, { cluster }: Brokers, topic: string, ...numbers: number[]): Promise<number[]> {
    this.#program.process.stdin.write(`${[command, cluster.bootstrap, topic, ...numbers].join(" ")}\n`);
    // A consumer waits for ever for a broker that does not deliver.
    using _ = setTimeout(() => this.#program.process.kill(), 15 * 60_000);
    const { done, value } = await this.#responses.next();
    if (done) {
      await this.#program.ended;
      throw new Error(`the Java clients did not respond to ${command}`);
    }
    return value.split(" ").map(Number);
  }

  async ms(...args: Parameters<JavaClients["call"]>): Promise<number> {
    return (await this.call(...args))[0]!;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#program[Symbol.asyncDispose]();
  }
}

/** Three brokers with default settings. */
export class Brokers implements AsyncDisposable {
  readonly cluster: DevCluster;
  readonly admin: Admin;
  readonly bucket: string;

  private constructor(cluster: DevCluster, bucket: string) {
    this.cluster = cluster;
    this.admin = new Admin({ bootstrap: cluster.bootstrap });
    this.bucket = bucket;
  }

  /** `launcher` is the bin/ottla.mjs of a commit without tiered storage. */
  static async start({ s3, port }: DelayedStore, launcher?: string): Promise<Brokers> {
    const bucket = await s3.createBucket();
    const cluster = await DevCluster.start({
      path: { temporary: "ottla-tiered-" },
      brokers: 3,
      firstPort: await freeFirstPort("127.0.0.1", 3),
      settings: launcher === undefined ? { "ottla.remote.url": `s3://${bucket}` } : {},
      environment: s3.envFor("writer", port),
      launcherOf: () => launcher,
    });
    await cluster.ready({ timeoutMs: 60_000 });
    return new Brokers(cluster, bucket);
  }

  cpuSeconds(): number {
    return cpuSecondsOfAll([...this.cluster.running.values()].map(({ pid }) => pid));
  }

  /** Applies a setting to all brokers until the result is disposed. */
  async withSetting(name: string, value: number): Promise<AsyncDisposable> {
    const subject = { type: "allBrokers" } as const;
    await this.admin.alterConfigs([{ subject, set: { [name]: value } }]);
    return { [Symbol.asyncDispose]: () => this.admin.alterConfigs([{ subject, delete: [name] }]) };
  }

  /** Also uploads the records that do not fill an object. */
  async uploadAll(topic: string): Promise<void> {
    await using _ = await this.withSetting("ottla.remote.upload.interval.ms", 1_000);
    // Each poll costs the brokers CPU time.
    const options = { timeoutMs: 900_000, intervalMs: 500 };
    const isUploaded = async () => (await topicMetric(this.cluster, "upload_lag_bytes", topic)) === 0;
    await until(`${topic} is uploaded`, isUploaded, options);
  }

  /** Also waits for the brokers to remove its files, so that this is not part of the next measurement. */
  async deleteTopic(topic: string): Promise<void> {
    await this.admin.deleteTopics([topic]);
    await sleep(1_000);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.admin.close();
    await this.cluster.stop();
  }
}
