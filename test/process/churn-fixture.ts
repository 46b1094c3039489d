// test: broker processes with short expiry times, and a check that churn leaves nothing in their heaps.
import { fileURLToPath } from "node:url";
import { Admin } from "../../client/index.ts";
import type { ApiName, ResponseOf } from "../../proto/kafka/apis.ts";
import { Connection } from "../expensive/request-fixture.ts";
import { plainModule } from "../security/login-fixture.ts";
import { until } from "../support/until.ts";
import { type RunningCluster, runCluster, temporaryFolder } from "./running-cluster.ts";
import { brokerUsage, type MemoryUsage } from "./soak/memory.ts";

const shared = {
  "listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT,PEERS:PLAINTEXT",
  "controller.listener.names": "PEERS",
  "sasl.enabled.mechanisms": "PLAIN",
  "listener.name.clients.plain.sasl.jaas.config": `${plainModule} required user_admin="a";`,
  "group.initial.rebalance.delay.ms": "0",
  "log.retention.check.interval.ms": "200",
  "log.segment.delete.delay.ms": "0",
  "offsets.retention.check.interval.ms": "500",
  "offsets.topic.num.partitions": "4",
  "producer.id.expiration.check.interval.ms": "200",
  "producer.id.expiration.ms": "1000",
  "transaction.remove.expired.transaction.cleanup.interval.ms": "200",
  "transaction.state.log.num.partitions": "4",
  "ottla.log.level": "warn",
};

const lanes = 25;
/** For what V8 learns about the code as it runs, and for small caches of a fixed size. */
const slackBytes = 400_000;
/** For pooled buffers, and the indexes of the logs that have grown. */
const bufferSlackBytes = 2_000_000;

export interface Churn {
  readonly count: number;
  /** Creates one thing, and ends it or leaves it to expire. `id` is never repeated. */
  each(id: number, connection: Connection): Promise<void>;
  /** Runs after each round, and resolves once the round's things have ended. */
  ended?(): Promise<unknown>;
  /** The bytes of heap that each thing may leave, such as in a bounded history. */
  readonly keptBytes?: number;
}

export class ChurnFixture implements AsyncDisposable {
  readonly admin: Admin;
  readonly running: RunningCluster;
  readonly #folder: ReturnType<typeof temporaryFolder>;
  #nextId = 0;

  private constructor(running: RunningCluster, folder: ReturnType<typeof temporaryFolder>) {
    this.running = running;
    this.#folder = folder;
    const sasl = { mechanism: "plain", username: "admin", password: "a" } as const;
    this.admin = new Admin({ bootstrap: running.cluster.bootstrap, sasl });
  }

  static async start(settings: Readonly<Record<string, string>> = {}, brokers = 1): Promise<ChurnFixture> {
    const folder = temporaryFolder("ottla-churn-");
    const preload = fileURLToPath(new URL("./heap-signal.ts", import.meta.url));
    const running = await runCluster({
      brokers,
      settings: { ...shared, ...settings },
      settingsOf: ({ kafka }) => ({ listeners: `CLIENTS://${kafka}` }),
      environment: { NODE_OPTIONS: `--import=${preload}`, OTTLA_TEST_HEAP_FOLDER: folder.path },
    });
    return new ChurnFixture(running, folder);
  }

  /** Connects to broker 1. */
  connect(): Promise<Connection> {
    return Connection.open(Number(this.running.cluster.broker(1).kafka.split(":")[1]), "admin");
  }

  /**
   * Runs a warm-up and a full round, and then waits, without any requests, until each heap is back at its
   * level. The warm-up is short, so that it cannot hide a large table by filling it to its limit.
   */
  async expectForgotten(churn: Churn): Promise<void> {
    await this.#round(churn, churn.count / 5);
    const before = await this.#heaps();
    await this.#round(churn, churn.count);
    const allowed = slackBytes + churn.count * (churn.keptBytes ?? 0);
    let growth: { heap: number; buffers: number }[] = [];
    const isBack = async (): Promise<boolean> => {
      growth = (await this.#heaps()).map(({ dataBytes, external }, index) => ({
        heap: dataBytes - before[index]!.dataBytes,
        buffers: external - before[index]!.external,
      }));
      return growth.every(({ heap, buffers }) => heap <= allowed && buffers <= bufferSlackBytes);
    };
    await until("the heaps are back at their level", isBack, {
      timeoutMs: 30_000,
      intervalMs: 500,
      state: () => `growth: ${JSON.stringify(growth)}; ${allowed} and ${bufferSlackBytes} bytes are allowed`,
    });
  }

  async #round({ each, ended }: Churn, count: number): Promise<void> {
    const endId = this.#nextId + count;
    const lane = async (): Promise<void> => {
      using connection = await this.connect();
      while (this.#nextId < endId) await each(this.#nextId++, connection);
    };
    await Promise.all(Array.from({ length: lanes }, lane));
    await ended?.();
  }

  #heaps(): Promise<MemoryUsage[]> {
    const heapOf = ({ pid }: { pid: number }): Promise<MemoryUsage> =>
      until("the broker reports its memory", () => brokerUsage(this.#folder.path, pid));
    return Promise.all(this.running.cluster.brokers.map(heapOf));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.admin.close();
    await this.running[Symbol.asyncDispose]();
    this.#folder[Symbol.dispose]();
  }
}

/** Repeats a request until no part of its response has an error. */
export function succeed<Name extends ApiName>(
  connection: Connection,
  name: Name,
  body: object,
  version?: number,
): Promise<ResponseOf<Name>> {
  let text = "";
  const attempt = async (): Promise<ResponseOf<Name> | null> => {
    const response = await connection.call(name, body, version);
    text = JSON.stringify(response);
    return /errorCode":[^0]/i.test(text) ? null : response;
  };
  return until(`${name} succeeds`, attempt, { timeoutMs: 30_000, state: () => text });
}
