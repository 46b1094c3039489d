// shell: looks after the state that nothing writes to. Replicas of idle changelogs are confirmed as caught
// up, so that a quiet day does not make them stale, and the state of tasks that have moved away is deleted.
import { sleep } from "../../../base/with-timeout.ts";
import { asError } from "../../../client/core.ts";
import type { Plan } from "../../plan/plan.ts";
import type { ReaderDeps } from "./changelog-position.ts";
import type { StateFolder } from "./state-folder.ts";
import type { StoreReplica } from "./task-state.ts";

const intervalMs = 60_000;
/** How long unused state is kept, in case its task comes back. */
const unusedMaxMs = 10 * 60_000;

interface UpkeepDeps {
  readonly reader: ReaderDeps;
  readonly folder: StateFolder;
  readonly plan: Plan;
  /** The replicas of the active, standby and warm-up tasks; null while that is not settled. */
  inUse(): readonly StoreReplica[] | null;
}

/** Resolves when `signal` is aborted. A failure is harmless, because the next round repeats the work. */
export async function maintainState(deps: UpkeepDeps, signal: AbortSignal): Promise<void> {
  const { reader, folder, plan } = deps;
  const { clock, log } = reader.env;
  let unusedSince = new Map<StoreReplica, number>();
  const startMs = clock.monotonicMs();
  for (await sleep(clock, intervalMs, signal); !signal.aborted; await sleep(clock, intervalMs, signal)) {
    const inUse = deps.inUse();
    if (inUse === null) continue;
    const nowMs = clock.monotonicMs();
    const used = new Set(inUse);
    const unused = folder.storedReplicas(plan, reader.schemas).filter((replica) => !used.has(replica));
    unusedSince = new Map(unused.map((replica) => [replica, unusedSince.get(replica) ?? nowMs]));
    // They are all claimed before the first await, when the assignment could change.
    const work = unused
      .filter((replica) => nowMs - unusedSince.get(replica)! >= unusedMaxMs)
      .map((replica) => replica.discard(replica.claim()));
    if (nowMs - startMs >= unusedMaxMs) work.push(folder.discardRemovedStores(plan));
    await Promise.all([...work, confirmIdle(reader, inUse, signal)]).catch((error: unknown) =>
      log.debug({ reason: asError(error).message }, "the upkeep of the state folder is postponed"),
    );
  }
}

async function confirmIdle(
  { env, admin }: ReaderDeps,
  replicas: readonly StoreReplica[],
  signal: AbortSignal,
): Promise<void> {
  const listedMs = env.clock.wallMs();
  const idle = replicas.filter(({ caughtUpMs }) => listedMs - caughtUpMs >= intervalMs / 2);
  for (const [topic, all] of Map.groupBy(idle, ({ changelog }) => changelog)) {
    const ends = await admin.listOffsets({ topic, at: "latest" });
    for (const replica of all) {
      const end = ends.find(({ partition }) => partition === replica.partition)?.offset;
      if (end !== undefined && !signal.aborted) await replica.confirm(end, listedMs);
    }
  }
}
