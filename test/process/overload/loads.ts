// test: the kinds of load that overwhelm one broker. Each uses a topic with one partition, led by it.
import { randomBytes } from "node:crypto";
import { Consumer, Producer, type ProducerOptions } from "../../../client/index.ts";

export interface Load {
  readonly replicas: 1 | 3;
  readonly configs?: Readonly<Record<string, string>>;
  /** Runs until the process is killed. */
  run(bootstrap: string, topic: string): Promise<unknown>;
}

const large = randomBytes(8_000).toString("hex");
const times = (count: number, run: () => Promise<void>): Promise<unknown> =>
  Promise.all(Array.from({ length: count }, run));

/** Keeps the producer's buffer full. */
async function flood(options: ProducerOptions, topic: string, value: string): Promise<void> {
  const producer = new Producer({ logLevel: "error", batchBytes: 500_000, ...options });
  for (;;) await producer.enqueue({ topic, value }, () => {});
}

async function sendOneByOne(bootstrap: string, topic: string): Promise<void> {
  const producer = new Producer({ bootstrap, logLevel: "error", lingerMs: 0 });
  for (;;) await producer.send({ topic, value: "small" });
}

async function reread(bootstrap: string, topic: string): Promise<void> {
  const consumer = new Consumer({ bootstrap, logLevel: "error" });
  for (;;) {
    await consumer.assign([{ topic, from: "earliest" }]);
    for await (const _ of consumer.readToEnd());
  }
}

const floodLarge: Load["run"] = (bootstrap, topic) => times(3, () => flood({ bootstrap }, topic, large));

export const loads: Readonly<Record<string, Load>> = {
  "hot-partition": { replicas: 3, run: floodLarge },
  unreplicated: { replicas: 1, run: floodLarge },
  recompression: { replicas: 3, configs: { "compression.type": "gzip" }, run: floodLarge },
  "tiny-records": {
    replicas: 3,
    run: (bootstrap, topic) => times(3, () => flood({ bootstrap, compression: "zstd" }, topic, "")),
  },
  "many-producers": {
    replicas: 3,
    run: (bootstrap, topic) => times(300, () => sendOneByOne(bootstrap, topic)),
  },
  "many-readers": {
    replicas: 3,
    async run(bootstrap, topic) {
      await using producer = new Producer({ bootstrap });
      await producer.sendBatch(Array.from({ length: 500 }, () => ({ topic, value: large })));
      await times(30, () => reread(bootstrap, topic));
    },
  },
};
