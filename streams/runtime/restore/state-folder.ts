// shell: the state folder of an instance, which holds the stores of all its tasks. Instances that share a
// `stateFolder` each lock a numbered subfolder.

import type { ClientEnv } from "../../../base/ports/env.ts";
import { randomUuid } from "../../../base/uuid.ts";
import { StreamsError } from "../../errors.ts";
import { changelogName, type Plan } from "../../plan/plan.ts";
import type { AppSchemas } from "../../schemas/app-schemas.ts";
import type { StateDisk, StateDisks } from "../../state/state-disk.ts";
import {
  decodeJson,
  diskNameOf,
  encodeJson,
  endOf,
  entriesPrefix,
  instanceKey,
  progressKey,
  progressRange,
  readProgressKey,
  type StoreProgress,
  schemasKey,
} from "../../state/state-keys.ts";
import type { StoreSpec } from "../../state/store-spec.ts";
import type { TopicListings } from "../topics/topic-owners.ts";
import { noProgress, StoreReplica } from "./task-state.ts";

/** Version of the on-disk layout; see docs/reference/formats.md. */
const format = 1;
const instancesMax = 1_000;

interface InstanceFacts {
  readonly format: number;
  readonly application: string;
  readonly instance: string;
}

type Checkpoint = Pick<StoreProgress, "offset" | "changelogId">;

export class StateFolder {
  readonly path: string;
  readonly instance: string;
  readonly disk: StateDisk;
  readonly #wallMs: () => number;
  readonly #replicas = new Map<string, StoreReplica>();
  /** The checkpoints when the folder was opened, by disk name and partition. */
  readonly #checkpoints: Map<string, Checkpoint>;

  private constructor(
    path: string,
    instance: string,
    deps: { readonly disk: StateDisk; wallMs(): number },
    checkpoints: Map<string, Checkpoint>,
  ) {
    this.path = path;
    this.instance = instance;
    this.disk = deps.disk;
    this.#wallMs = () => deps.wallMs();
    this.#checkpoints = checkpoints;
  }

  /** Opens the first subfolder that is not locked. Throws StreamsError STATE_UNUSABLE. */
  static async open(
    env: ClientEnv,
    disks: StateDisks,
    root: string,
    application: string,
  ): Promise<StateFolder> {
    for (let number = 0; number < instancesMax; number++) {
      const path = `${root}/${application}/${number}`;
      const disk = await openUnlocked(disks, path);
      if (disk === null) continue;
      const instance = await readInstance(env, disk, path, application);
      const checkpoints = new Map<string, Checkpoint>();
      for await (const entries of disk.entries(...progressRange)) {
        for (const [key, value] of entries) {
          const { store, partition } = readProgressKey(key);
          checkpoints.set(`${store} ${partition}`, decodeJson<StoreProgress>(value)!);
        }
      }
      return new StateFolder(path, instance, { disk, wallMs: () => env.clock.wallMs() }, checkpoints);
    }
    throw new StreamsError(
      "STATE_UNUSABLE",
      `all ${instancesMax} folders in ${root}/${application} are in use`,
    );
  }

  /** The local replica of a store partition. Tasks and standby replicas share one object. */
  replicaOf(
    { applicationId }: Plan,
    spec: StoreSpec,
    partition: number,
    schemas: AppSchemas | null,
  ): StoreReplica {
    const key = `${spec.name} ${partition}`;
    const known = this.#replicas.get(key);
    if (known !== undefined) return known;
    const deps = { disk: this.disk, wallMs: this.#wallMs, schemas };
    const replica = new StoreReplica(deps, spec, partition, changelogName(applicationId, spec));
    this.#replicas.set(key, replica);
    return replica;
  }

  /** The replicas of the plan's stores that have a checkpoint here. */
  storedReplicas(plan: Plan, schemas: AppSchemas | null): StoreReplica[] {
    return plan.subTopologies.flatMap(({ stores, partitions }) =>
      stores.flatMap((spec) =>
        Array.from({ length: partitions }, (_, partition) => partition)
          .filter((partition) => this.disk.get(progressKey(spec, partition)) !== null)
          .map((partition) => this.replicaOf(plan, spec, partition, schemas)),
      ),
    );
  }

  /** Deletes the stores that an earlier topology has left here. Their changelogs stay. */
  async discardRemovedStores({ subTopologies }: Plan): Promise<void> {
    const { disk } = this;
    const specs = subTopologies.flatMap(({ stores }) => stores);
    const names = new Set(specs.flatMap((spec) => [spec.name, diskNameOf(spec)]));
    for (const place of this.#checkpoints.keys()) {
      const at = place.lastIndexOf(" ");
      const store = { name: place.slice(0, at) };
      const partition = Number(place.slice(at + 1));
      if (names.has(store.name)) continue;
      const checkpoint = progressKey(store, partition);
      const prefix = entriesPrefix(store, partition);
      // The empty checkpoint is deleted last. It names no changelog, so after a crash the remaining entries
      // are not trusted, and this deletion is repeated.
      await Promise.all([
        disk.write([{ key: checkpoint, value: encodeJson(noProgress) }]),
        disk.deleteRange(prefix, endOf(prefix)),
        disk.write([checkpoint, schemasKey(store, partition)].map((key) => ({ key, value: null }))),
      ]);
      this.#checkpoints.delete(place);
    }
  }

  /** The sum of the checkpointed offsets of each task that has state here, for the assignor. */
  storedTasks(plan: Plan, topics: TopicListings): Record<string, number> {
    const stored: Record<string, number> = {};
    for (const subTopology of plan.subTopologies) {
      for (let partition = 0; partition < subTopology.partitions; partition++) {
        let sum = 0;
        for (const spec of subTopology.stores) {
          const { offset, changelogId = "" } = this.#checkpointOf(spec, partition);
          const changelog = changelogName(plan.applicationId, spec);
          // The state of a deleted changelog would make every other replica look far behind.
          if (["", changelog, topics.get(changelog)?.topicId].includes(changelogId)) sum += offset;
        }
        if (sum > 0) stored[`${subTopology.number}_${partition}`] = sum;
      }
    }
    return stored;
  }

  #checkpointOf(spec: StoreSpec, partition: number): Checkpoint {
    const atOpen = (name: string): Checkpoint | undefined => this.#checkpoints.get(`${name} ${partition}`);
    const current = this.#replicas.get(`${spec.name} ${partition}`) ?? atOpen(diskNameOf(spec));
    // The entries of an earlier release count too, since they help to seed the table.
    return current ?? { offset: atOpen(spec.name)?.offset ?? 0 };
  }

  async close(): Promise<void> {
    await this.disk.close();
  }
}

/** Returns null if another instance has locked the folder. */
async function openUnlocked(disks: StateDisks, path: string): Promise<StateDisk | null> {
  try {
    return await disks.open(path);
  } catch (error) {
    if (error instanceof StreamsError && /in use/.test(error.message)) return null;
    throw error;
  }
}

async function readInstance(
  env: ClientEnv,
  disk: StateDisk,
  path: string,
  application: string,
): Promise<string> {
  const known = decodeJson<InstanceFacts>(disk.get(instanceKey));
  if (known !== null) {
    if (known.application === application && known.format === format) return known.instance;
    await disk.close();
    const what =
      known.application === application
        ? `was written by a newer version (format ${known.format}, this version supports ${format})`
        : `belongs to the application ${known.application}`;
    throw new StreamsError("STATE_UNUSABLE", `the state folder ${path} ${what}; choose another stateFolder`);
  }
  const instance = randomUuid(env.random);
  const facts: InstanceFacts = { format, application, instance };
  await disk.write([{ key: instanceKey, value: encodeJson(facts) }]);
  return instance;
}
