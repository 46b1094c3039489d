// The requests whose work is counted. Each case has one connection with one request in flight, so
// that the brokers cannot batch more on a busy machine than on a quiet one.
import { realCodecs } from "../../../base/real/codecs.ts";
import { errorName } from "../../../proto/errors.ts";
import {
  makeBatch,
  makeProduceFrame,
  produceVersions,
  readProduceResponse,
} from "../../operations/canary/produce-frame.ts";
import { BrokerWire } from "../../operations/canary/wire.ts";
import {
  commitVersions,
  makeCommitFrame,
  makeFetchFrame,
  readCommitResponse,
  readFetchResponse,
  setFetchOffset,
} from "../load/frames.ts";
import { coordinatorsOf, leadersOf } from "../load/leaders.ts";
import type { BenchConnection } from "../systems/bench-cluster.ts";

export const workCases = ["produce", "fetch", "commit", "replication"] as const;
export type WorkCase = (typeof workCases)[number];

export function brokersOf(name: WorkCase): number {
  return name === "replication" ? 3 : 1;
}

export interface Requester extends Disposable {
  /** Sends one request. Rejects if it is refused, because a refusal is less work. */
  send(): Promise<void>;
}

interface Target {
  connection: BenchConnection;
  /** Has one partition, with a replica on each broker. */
  topic: string;
  /** Records of 1 KiB in a batch. */
  records: number;
}

/** How many batches the fetch case cycles through. */
const fetchedBatches = 50;

export async function requesterOf(name: WorkCase, target: Target): Promise<Requester> {
  const { connection, topic } = target;
  const [address] =
    name === "commit" ? await coordinatorsOf(connection, [topic]) : await leadersOf(connection, topic);
  const wire = await BrokerWire.open(connection, address!);
  return { send: senderOf(name, wire, target), [Symbol.dispose]: () => wire.close() };
}

function senderOf(name: WorkCase, wire: BrokerWire, { topic, records }: Target): () => Promise<void> {
  const check = ({ errorCode }: { errorCode: number }): void => {
    if (errorCode !== 0) throw new Error(`a request of the ${name} case failed: ${errorName(errorCode)}`);
  };
  if (name === "commit") {
    const version = commitVersions.min;
    const frame = makeCommitFrame({ groupId: topic, group: 0, topic, partitions: 1, version });
    return async () => check(readCommitResponse(await wire.exchange(frame)));
  }
  const batch = makeBatch({ records, valueBytes: 1_024 }, realCodecs, Date.now());
  const acks = name === "replication" ? -1 : 1;
  const frame = makeProduceFrame({ topic, partition: 0, acks, version: produceVersions.min, batch });
  const produce = async (): Promise<void> => check(readProduceResponse(await wire.exchange(frame)));
  if (name !== "fetch") return produce;

  const fetch = makeFetchFrame({ topic, partition: 0, bytesMax: batch.length });
  let written = 0;
  let fetched = 0;
  return async () => {
    for (; written < fetchedBatches; written++) await produce();
    setFetchOffset(fetch, (fetched++ % fetchedBatches) * records);
    const response = readFetchResponse(await wire.exchange(fetch.bytes));
    check(response);
    if (response.recordsBytes !== batch.length)
      throw new Error(
        `a fetch returned ${response.recordsBytes} bytes; expected one batch of ${batch.length}`,
      );
  };
}
