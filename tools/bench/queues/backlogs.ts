// The servers of `ottla bench queues`, and the jobs that wait on them.
import { spawn } from "node:child_process";
import { freePort } from "../../../base/real/free-ports.ts";
import { Admin, Producer } from "../../../client/index.ts";
import { pollUntil } from "../../operations/canary/failover.ts";
import { Child, scratchFolder } from "../child.ts";
import { listeningProcess } from "../measure/machine.ts";
import type { SideName } from "../measure/row.ts";
import type { BenchCluster } from "../systems/bench-cluster.ts";
import { createTopic } from "../topics.ts";
import { bullMq } from "./bullmq.ts";

export interface Backlog {
  name: SideName;
  address: string;
  partitions: number;
  pids: readonly number[];
  /** Creates a group or queue in which `jobs` jobs wait. Resolves with the first of their consecutive ids. */
  offer(name: string, jobs: number): Promise<number>;
}

/** Backlogs are multiples of this, so that they divide evenly among one or three partitions. */
export const jobsAtATime = 600;
/** The approximate size of a job as JSON. */
export const jobBytes = 100;
const text = "x".repeat(jobBytes - 24);
const jobsFrom = (first: number) =>
  Array.from({ length: jobsAtATime }, (_, at) => ({ id: first + at, text }));

/** Fills a topic with one partition per broker. Each new group starts as far from its end as it needs to. */
export async function topicBacklog(cluster: BenchCluster, total: number): Promise<Backlog> {
  const { name, connection } = cluster;
  const pids = [...cluster.pids().values()];
  const partitions = pids.length;
  await using admin = new Admin(connection);
  await createTopic(admin, name, "jobs", { partitions, replicas: partitions, flush: "os" });
  // Brokers deliver whole batches, so these have the default size of Java's producer.
  await using producer = new Producer({ ...connection, lingerMs: 50, batchBytes: 16_384 });
  for (let id = 0; id < total; id += jobsAtATime) {
    const records = jobsFrom(id).map((job) => ({
      partition: job.id % partitions,
      value: JSON.stringify(job),
    }));
    await producer.enqueueAll("jobs", records);
  }
  await producer.flush();
  const offer = async (group: string, jobs: number): Promise<number> => {
    await using groups = new Admin(connection);
    const starts = pids.map((_, partition) => ({
      topic: "jobs",
      partition,
      offset: (total - jobs) / partitions,
    }));
    await groups.alterShareGroupOffsets(group, starts);
    return total - jobs;
  };
  return { name, address: connection.bootstrap, partitions, pids, offer };
}

/** Makes Kafka sync every write, including acknowledgements. A share group must have been used before. */
export async function makeKafkaDurable({ connection }: BenchCluster): Promise<void> {
  await using admin = new Admin(connection);
  const topics = ["jobs", "__share_group_state", "__consumer_offsets"];
  await admin.alterConfigs(
    topics.map((name) => ({ subject: { type: "topic", name }, set: { "flush.messages": "1" } })),
  );
}

/** Starts Redis, which runs until `stack` is disposed of. */
export async function redisBacklog(
  stack: AsyncDisposableStack,
  data: string,
  flush: string,
): Promise<Backlog> {
  const port = await freePort();
  const settings = {
    bind: "127.0.0.1",
    port,
    dir: stack.use(scratchFolder(data, "redis-bench-")).path,
    appendonly: "yes",
    appendfsync: flush === "durable" ? "always" : "no",
    // Snapshots and rewrites would slow down whichever side runs at the time.
    save: "",
    "auto-aof-rewrite-percentage": 0,
  };
  const args = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, String(value)]);
  const redis = stack.use(
    new Child("Redis", spawn("redis-server", args, { stdio: ["ignore", "ignore", "inherit"] })),
  );
  const pid = redis.process.pid!;
  await pollUntil("Redis listens", 30_000, async () => listeningProcess(port) === pid, redis.ended);
  const url = `redis://127.0.0.1:${port}`;
  const offer = async (name: string, jobs: number): Promise<number> => {
    const queue = new (bullMq().Queue)(name, { connection: { url } });
    try {
      for (let id = 0; id < jobs; id += jobsAtATime)
        await queue.addBulk(jobsFrom(id).map((job) => ({ name: "job", data: job })));
      return 0;
    } finally {
      await queue.close();
    }
  };
  return { name: "BullMQ", address: url, partitions: 1, pids: [pid], offer };
}
