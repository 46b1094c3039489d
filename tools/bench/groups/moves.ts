// How long partitions need to move between group members: when a group starts, when a member joins,
// leaves or is killed, and when the topic gets more partitions. The time ends when every partition is read by
// its new owner.
import { type Bench, compareRows, inSequence } from "../compare.ts";
import { writeEach } from "../load/write-each.ts";
import { systemMonotonicMs } from "../measure/machine.ts";
import type { BenchRow, Measurement, RowHead } from "../measure/row.ts";
import type { BenchCluster } from "../systems/bench-cluster.ts";
import { withTopic } from "../topics.ts";
import type { GroupProtocol } from "./members.ts";
import { RunningGroup } from "./running-group.ts";

/** What happens to the group; each gives one row. */
export type Move = "start" | "join" | "leave" | "kill" | "growth";

/** Moves that are measured in sequence with the same group. */
const together: readonly (readonly Move[])[] = [["start", "join", "leave"], ["kill"], ["growth"]];

export interface GroupBench {
  protocols: readonly GroupProtocol[];
  members: number;
  partitions: number;
  /** Replicas of the topics that the group reads. */
  replicas: number;
  /** Session timeout in both group protocols. */
  sessionTimeoutMs: number;
  flush: string;
}

export function measureMoves(
  bench: Bench,
  clusters: readonly BenchCluster[],
  group: GroupBench,
  wanted: readonly Move[],
): Promise<BenchRow[]> {
  const sets = together.map((moves) => moves.filter((move) => wanted.includes(move)));
  return inSequence(group.protocols, (protocol) =>
    inSequence(
      sets.filter(({ length }) => length > 0),
      (moves) => {
        const heads = Object.fromEntries(moves.map((move) => [move, headOf(move, protocol, group)]));
        return compareRows(bench, clusters, heads, (cluster) => movesOnce(cluster, group, protocol, moves));
      },
    ),
  );
}

function headOf(move: Move, protocol: GroupProtocol, group: GroupBench): RowHead {
  const { members, partitions, sessionTimeoutMs, flush } = group;
  const what: Record<Move, string> = {
    start: `${members} members start: ${partitions} partitions read`,
    join: `a member joins ${members}: ${partitions} partitions read again`,
    leave: `one of ${members + 1} members leaves: ${partitions} partitions read again`,
    kill: `kill -9 of one of ${members} members, session ${sessionTimeoutMs} ms: all read again`,
    growth: `the topic of ${members} members grows by ${partitions} partitions: all new ones read`,
  };
  return { name: `${protocol} group, ${what[move]}`, unit: "ms", flush };
}

function movesOnce(
  cluster: BenchCluster,
  shape: GroupBench,
  protocol: GroupProtocol,
  moves: readonly Move[],
): Promise<Record<string, Measurement>> {
  const { members, partitions, sessionTimeoutMs } = shape;
  const { connection } = cluster;
  return withTopic(cluster, shape, async (topic, admin) => {
    await writeEach(connection, topic, { from: 0, to: partitions });
    await using group = new RunningGroup({ connection, topic, protocol, sessionTimeoutMs, isEndless: false });
    const readSince = async (beganMs: number, count = partitions): Promise<Measurement> => ({
      value: (await group.readByAll(count)) - beganMs,
    });
    const many = await group.prepare();
    // The member that is killed, or joins later, runs in a separate process.
    if (moves.includes("kill")) {
      const last = await group.prepare();
      await Promise.all([group.join(many, members - 1), group.join(last, 1)]);
      await group.readByAll(partitions);
      return { kill: await readSince(await group.kill(last)) };
    }
    const start = await readSince(await group.join(many, members));
    if (moves.includes("growth")) {
      const grownMs = systemMonotonicMs();
      await admin.createPartitions([{ topic, partitions: 2 * partitions }]);
      await writeEach(connection, topic, { from: partitions, to: 2 * partitions });
      return { growth: await readSince(grownMs, 2 * partitions) };
    }
    if (!moves.includes("join") && !moves.includes("leave")) return { start };
    const last = await group.prepare();
    const join = await readSince(await group.join(last, 1));
    return { start, join, leave: await readSince(await group.leave(last)) };
  });
}
