// test: the systems under comparison. Each starts its own servers, with one empty queue.
import { spawn } from "node:child_process";
import { Queue } from "bullmq";
import { freeFirstPort, freePort } from "../../../base/real/free-ports.ts";
import { Child } from "../../../tools/bench/child.ts";
import { listeningProcess, residentMiBOf } from "../../../tools/bench/measure/machine.ts";
import { allInSync, createTopic } from "../../process/running-cluster.ts";
import { until } from "../../support/until.ts";
import { type Address, type Client, importFrom, type Job, queueName } from "./job.ts";

export interface Server {
  address: Address;
  send(jobs: readonly Job[]): Promise<unknown>;
  /** The job ids of the dead letters, or of BullMQ's failed set. */
  dead(): Promise<number[]>;
  /** Restarts broker 1, 2 or 3 with SIGTERM and waits until it is in sync. Redis is always the same one. */
  restart(broker: number): Promise<void>;
  /** The first broker's RSS and its budget for sessions, as text. */
  memory?(): Promise<string>;
}

export interface System {
  name: string;
  isOttla: boolean;
  hasRetryAfter: boolean;
  /** The servers run until `stack` is disposed of. */
  start(stack: AsyncDisposableStack, folder: string, brokers: number): Promise<Server>;
}

const host = "127.0.0.1";
const timeoutMs = 120_000;

/** The launcher comes from `root` too, because it formats the brokers' folders. */
export async function ottla(name: string, root: string): Promise<System> {
  type Launcher = typeof import("../../../tools/cli/launch/dev-cluster.ts");
  const { DevCluster } = await importFrom<Launcher>(root, "tools/cli/launch/dev-cluster.ts");
  const client = await importFrom<Client>(root, "client/index.ts");
  const start: System["start"] = async (stack, within, brokers) => {
    const firstPort = await freeFirstPort(host, brokers);
    const path = { temporary: "brokers-", within };
    const cluster = await DevCluster.start({ path, brokers, firstPort, settings: {} });
    stack.defer(() => cluster.stop());
    await cluster.ready({ timeoutMs });
    const { bootstrap } = cluster;
    const admin = stack.use(new client.Admin({ bootstrap }));
    const producer = stack.use(new client.Producer({ bootstrap }));
    await createTopic(admin, queueName, 1, brokers);
    return {
      address: { root, bootstrap },
      send: (jobs) =>
        producer.sendBatch(jobs.map((job) => ({ topic: queueName, value: JSON.stringify(job) }))),
      async dead() {
        const topic = `${queueName}-dlq`;
        if (!(await admin.listTopics()).some(({ name }) => name === topic)) return [];
        await using reader = new client.Consumer({ bootstrap });
        await reader.assign([{ topic }]);
        return await Array.fromAsync(
          reader.readToEnd(),
          ({ value }) => JSON.parse(Buffer.from(value!).toString()).id,
        );
      },
      async restart(id) {
        await cluster.stopBroker(id);
        cluster.startBroker(id);
        await cluster.ready({ timeoutMs, only: id });
        await allInSync(admin);
      },
      async memory() {
        const { http, pid } = cluster.broker(1);
        const metrics = await (await fetch(`http://${http}/metrics`)).text();
        const [used, budget] = ["used", "budget"].map((kind) => {
          const line = new RegExp(`^ottla_memory_${kind}_bytes\\{.*use="sessions".*\\} (\\S+)`, "m");
          return (Number(line.exec(metrics)?.[1]) / 2 ** 20).toFixed(2);
        });
        return `RSS ${residentMiBOf(pid)} MiB; sessions ${used} of ${budget} MiB`;
      },
    };
  };
  return { name, isOttla: true, hasRetryAfter: client.retryAfter !== undefined, start };
}

async function startRedis(port: number, dir: string): Promise<Child> {
  const args = ["--bind", host, "--port", String(port), "--dir", dir, "--appendonly", "yes", "--save", ""];
  const redis = new Child("Redis", spawn("redis-server", args, { stdio: ["ignore", "ignore", "inherit"] }));
  const isListening = () => {
    redis.ended.throwIfAborted();
    return listeningProcess(port) === redis.process.pid;
  };
  await until("Redis listens", isListening, { intervalMs: 100 });
  return redis;
}

export const bullMq: System = {
  name: "BullMQ",
  isOttla: false,
  hasRetryAfter: false,
  async start(stack, folder) {
    const port = await freePort(host);
    let redis = await startRedis(port, folder);
    stack.defer(() => redis.stop());
    const queue = new Queue<Job>(queueName, {
      connection: { host, port },
      // The nearest equivalent of Ottla's default policy.
      defaultJobOptions: { attempts: 5, backoff: { type: "exponential", delay: 500 } },
    });
    // It reports each refused connection during a restart. A call that fails still rejects.
    queue.on("error", () => {});
    stack.defer(() => queue.close());
    return {
      address: { redisPort: port },
      send: (jobs) => queue.addBulk(jobs.map((data) => ({ name: "job", data }))),
      dead: async () => (await queue.getFailed()).map(({ data }) => data.id),
      async restart() {
        await redis.stop("SIGTERM");
        redis = await startRedis(port, folder);
        await until("Redis has loaded its data", () => queue.getJobCounts(), { retriesErrors: true });
      },
    };
  },
};
