// Counts the brokers' work per request. Unlike time, counts hardly depend on what else the machine
// does, so they show small regressions. A case sends a fixed number of requests (requests.ts), and
// reads the brokers' counters around each (counters.ts); figures.ts does the arithmetic.
import { Admin } from "../../../client/index.ts";
import { until } from "../interruption.ts";
import type { BenchConnection } from "../systems/bench-cluster.ts";
import { createTopic } from "../topics.ts";
import type { Counters } from "./counters.ts";
import { type Work, workPerRequest } from "./figures.ts";
import { brokersOf, requesterOf, type WorkCase } from "./requests.ts";

const emptySamples = 40;
const readyMs = 60_000;

export interface WorkShape {
  requests: number;
  /** Records of 1 KiB in a batch. */
  records: number;
  flush: string;
}

export async function measureWork(
  name: WorkCase,
  { connection, counters }: { connection: BenchConnection; counters: Counters },
  { requests, records, flush }: WorkShape,
): Promise<Work> {
  const topic = `work-${name}`;
  {
    await using admin = new Admin(connection);
    await createTopic(admin, "ottla", topic, { partitions: 1, replicas: brokersOf(name), flush });
  }
  using requester = await requesterOf(name, { connection, topic, records });
  // A new leader or coordinator refuses requests for a moment.
  await until(`the ${name} case is served`, readyMs, () => requester.send().then(() => true));
  // The first requests also pay for compiling the code that serves them.
  for (let sent = 0; sent < requests / 4; sent++) await counters.during(requester.send);
  const samples: Work[] = [];
  while (samples.length < requests) samples.push(await counters.during(requester.send));
  const empty: Work[] = [];
  while (empty.length < emptySamples) empty.push(await counters.during(async () => {}));
  return workPerRequest(samples, empty);
}
