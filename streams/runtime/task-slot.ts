// shell: the tasks that the group has given to this instance. Each one starts when its entries are complete.
import type { ConsumerClient } from "../../client/consumer/consumer.ts";
import type { CommittedOffset } from "../../client/group/offset-commit.ts";
import { type TopicPartition, topicPartitionKey } from "../../client/topic-partition.ts";
import type { PlannedSubTopology } from "../plan/plan.ts";
import type { Task } from "../task/task.ts";
import { type ReaderDeps, restoreStores } from "./changelog-reader.ts";
import { type CommittedTimes, decodeChangelogEnd, decodeTimes, mergeTimes } from "./commit-metadata.ts";
import type { StreamsEvent } from "./events.ts";
import { type StoreReplica, TaskState } from "./task-state.ts";

export class TaskSlot {
  /** Number of the sub-topology, and partition: "0_3". */
  readonly name: string;
  readonly subTopology: PlannedSubTopology;
  readonly partition: number;
  readonly partitions: readonly TopicPartition[];
  readonly state: TaskState;
  /** Null while its entries are restored. */
  task: Task | null = null;
  /** It was given up, or begins anew. */
  isClosed = false;

  constructor(subTopology: PlannedSubTopology, partition: number, stores: readonly StoreReplica[]) {
    this.name = `${subTopology.number}_${partition}`;
    this.subTopology = subTopology;
    this.partition = partition;
    this.partitions = [...subTopology.topics]
      .filter(([, { partitions }]) => partition < partitions)
      .map(([topic]) => ({ topic, partition }));
    this.state = new TaskState(stores);
  }
}

interface OpenerPorts {
  readonly reader: ReaderDeps;
  readonly consumer: ConsumerClient;
  createTask(slot: TaskSlot, times: ReadonlyMap<string, number>): Task;
  /** It may get records from here on. */
  onStarted(slot: TaskSlot): void;
  onEvent(event: StreamsEvent): void;
}

/** Opens tasks together. Resolves when all have started, or when `signal` is aborted. */
export async function openTasks(
  ports: OpenerPorts,
  slots: readonly TaskSlot[],
  signal: AbortSignal,
): Promise<void> {
  const partitions = slots.flatMap((slot) => slot.partitions);
  const found = await ports.consumer.committed(partitions);
  const committed = new Map(partitions.map((each, index) => [topicPartitionKey(each), found[index] ?? null]));
  const missing = new Map(slots.map((slot) => [slot, new Set(slot.state.stores)]));
  const starts: Promise<void>[] = [];
  const startIfComplete = (slot: TaskSlot): void => {
    if (missing.get(slot)!.size === 0) starts.push(startTask(ports, slot, committed));
  };
  const owners = new Map(slots.flatMap((slot) => slot.state.stores.map((entries) => [entries, slot])));
  for (const slot of slots) startIfComplete(slot);
  const offsetOf = (topic: string, partition: number): number =>
    committed.get(topicPartitionKey({ topic, partition }))?.offset ?? 0;
  await restoreStores(
    ports.reader,
    [...owners.keys()],
    {
      endOf: ({ spec, changelog, partition }) =>
        spec.changelog === "own" ? null : offsetOf(changelog!, partition),
      committedEndOf: (entries) => {
        const offsets = owners.get(entries)!.partitions.map((each) => committed.get(topicPartitionKey(each)));
        return Math.max(
          0,
          ...offsets.map((one) => decodeChangelogEnd(one?.metadata ?? "", entries.changelogId)),
        );
      },
      onProgress: ({ changelog, partition }, done, left) =>
        ports.onEvent({ kind: "restoring", topic: changelog!, partition, done, left }),
      onRestored: (entries) => {
        const slot = owners.get(entries)!;
        missing.get(slot)!.delete(entries);
        startIfComplete(slot);
      },
    },
    signal,
  );
  await Promise.all(starts);
}

async function startTask(
  ports: OpenerPorts,
  slot: TaskSlot,
  committed: ReadonlyMap<string, CommittedOffset | null>,
): Promise<void> {
  await slot.state.load();
  if (slot.isClosed) return;
  const offsets = slot.partitions.map((each) => committed.get(topicPartitionKey(each)) ?? null);
  const times = offsets.map((offset): CommittedTimes => decodeTimes(offset?.metadata ?? ""));
  const task = ports.createTask(slot, mergeTimes(times));
  for (const [index, { topic, partition }] of slot.partitions.entries()) {
    const { source } = slot.subTopology.topics.get(topic)!;
    task.addQueue(source, topic, partition, offsets[index]?.offset ?? -1, times[index]!.time);
  }
  slot.task = task;
  ports.onStarted(slot);
}
