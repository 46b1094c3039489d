// core: assigns the tasks of an application to its instances. A task stays where it is, or moves to an
// instance that has its state on disk. An instance without that state first gets a warm-up replica while the
// task runs where its state is, and requests another rebalance when it has caught up.
import type { TopicPartition } from "../../../client/core.ts";

export interface TaskToAssign {
  /** Sub-topology and partition: "0_3". */
  readonly name: string;
  readonly subTopology: number;
  readonly partitions: readonly TopicPartition[];
  readonly hasStores: boolean;
}

export interface Instance {
  readonly id: string;
  /** Its active tasks. */
  readonly owned: ReadonlySet<string>;
  /** The tasks whose state it has on disk, each with the sum of its changelog offsets. */
  readonly stored: Readonly<Record<string, number>>;
}

export interface Assignment {
  /** Active tasks, by instance id. */
  readonly tasks: ReadonlyMap<string, readonly TaskToAssign[]>;
  /** Standby replicas. */
  readonly standbys: ReadonlyMap<string, readonly string[]>;
  /** Warm-up replicas: the tasks move there once these have caught up. */
  readonly warmUps: ReadonlyMap<string, readonly string[]>;
}

/** An instance counts as caught up if it is at most this many changelog records behind. */
const lagMax = 10_000;
/** The maximum number of warm-up replicas in the group. */
const warmUpsMax = 2;

export function assignTasks(
  tasks: readonly TaskToAssign[],
  instances: readonly Instance[],
  standbyReplicas: number,
): Assignment {
  return new TaskAssignment(tasks, instances).assign(standbyReplicas);
}

class TaskAssignment {
  readonly #tasks: readonly TaskToAssign[];
  readonly #instances: readonly Instance[];
  readonly #assigned: ReadonlyMap<Instance, TaskToAssign[]>;
  readonly #standbys: ReadonlyMap<Instance, string[]>;
  readonly #warmUps: ReadonlyMap<Instance, string[]>;

  constructor(tasks: readonly TaskToAssign[], instances: readonly Instance[]) {
    this.#tasks = tasks;
    this.#instances = [...instances].sort((one, other) => (one.id < other.id ? -1 : 1));
    this.#assigned = new Map(this.#instances.map((instance) => [instance, []]));
    this.#standbys = new Map(this.#instances.map((instance) => [instance, []]));
    this.#warmUps = new Map(this.#instances.map((instance) => [instance, []]));
  }

  assign(standbyReplicas: number): Assignment {
    const wanted = this.#chooseOwners();
    const waiting: [TaskToAssign, Instance][] = [];
    for (const [task, instance] of wanted) {
      const needsNoWarmUp = this.#ownerOf(task) === instance || !task.hasStores;
      if (needsNoWarmUp || this.#lagOf(instance, task) <= lagMax) this.#assigned.get(instance)!.push(task);
      else waiting.push([task, instance]);
    }
    for (const [task] of waiting) this.#assigned.get(this.#ownerOf(task) ?? this.#warmest(task))!.push(task);
    for (const [task, instance] of waiting.slice(0, warmUpsMax)) this.#warmUps.get(instance)!.push(task.name);
    for (const [task] of wanted) if (task.hasStores) this.#addStandbys(task, standbyReplicas);
    const byId = <T>(given: ReadonlyMap<Instance, T>): Map<string, T> =>
      new Map([...given].map(([{ id }, value]) => [id, value]));
    return { tasks: byId(this.#assigned), standbys: byId(this.#standbys), warmUps: byId(this.#warmUps) };
  }

  #ownerOf({ name }: TaskToAssign): Instance | null {
    return this.#instances.find(({ owned }) => owned.has(name)) ?? null;
  }

  /** Of the instances that are caught up with the task, the one with the fewest tasks so far. */
  #warmest(task: TaskToAssign): Instance {
    const order = (each: Instance): number[] => [this.#assigned.get(each)!.length, this.#lagOf(each, task)];
    return this.#instances
      .filter((instance) => this.#lagOf(instance, task) <= lagMax)
      .reduce((best, each) => (isBefore(order(each), order(best)) ? each : best));
  }

  /** How many changelog records the instance is behind the task's most advanced replica. */
  #lagOf(instance: Instance, { name }: TaskToAssign): number {
    const newest = Math.max(0, ...this.#instances.map(({ stored }) => stored[name] ?? 0));
    return newest - (instance.stored[name] ?? 0);
  }

  /**
   * The eventual owner of each task: balanced overall and per sub-topology, with as few moves as possible.
   */
  #chooseOwners(): Map<TaskToAssign, Instance> {
    const chosen = new Map<TaskToAssign, Instance>();
    const loads = new Map(this.#instances.map((instance) => [instance, 0]));
    const least = Math.floor(this.#tasks.length / this.#instances.length);
    let spare = this.#tasks.length % this.#instances.length;
    const subTopologyLoads = new Map<string, number>();
    const take = (task: TaskToAssign, instance: Instance): void => {
      const load = loads.get(instance)! + 1;
      if (load > least) spare--;
      loads.set(instance, load);
      chosen.set(task, instance);
      const subTopology = `${task.subTopology} ${instance.id}`;
      subTopologyLoads.set(subTopology, (subTopologyLoads.get(subTopology) ?? 0) + 1);
    };
    const hasRoom = (instance: Instance): boolean =>
      loads.get(instance)! < least || (loads.get(instance)! === least && spare > 0);
    const subTopologyCounts = Map.groupBy(this.#tasks, ({ subTopology }) => subTopology);
    const subTopologyMax = (task: TaskToAssign): number =>
      Math.ceil(subTopologyCounts.get(task.subTopology)!.length / this.#instances.length);
    const loadOfSubTopology = (task: TaskToAssign, { id }: Instance): number =>
      subTopologyLoads.get(`${task.subTopology} ${id}`) ?? 0;
    for (const task of this.#tasks) {
      const owner = this.#ownerOf(task);
      if (owner !== null && hasRoom(owner) && loadOfSubTopology(task, owner) < subTopologyMax(task))
        take(task, owner);
    }
    for (const task of this.#tasks) {
      if (chosen.has(task)) continue;
      const order = (instance: Instance): readonly number[] => [
        task.hasStores && this.#lagOf(instance, task) > lagMax ? 1 : 0,
        loadOfSubTopology(task, instance),
        loads.get(instance)!,
        this.#lagOf(instance, task),
      ];
      const open = this.#instances.filter(hasRoom);
      take(
        task,
        open.reduce((best, each) => (isBefore(order(each), order(best)) ? each : best)),
      );
    }
    return chosen;
  }

  #addStandbys(task: TaskToAssign, count: number): void {
    const isActiveOn = (instance: Instance): boolean => this.#assigned.get(instance)!.includes(task);
    const order = (instance: Instance): readonly number[] => [
      this.#lagOf(instance, task),
      this.#standbys.get(instance)!.length,
      this.#assigned.get(instance)!.length,
    ];
    const others = this.#instances
      .filter((instance) => !isActiveOn(instance))
      .sort((one, other) => (isBefore(order(one), order(other)) ? -1 : 1));
    for (const instance of others.slice(0, count)) {
      if (!this.#warmUps.get(instance)!.includes(task.name)) this.#standbys.get(instance)!.push(task.name);
    }
  }
}

function isBefore(one: readonly number[], other: readonly number[]): boolean {
  const at = one.findIndex((value, index) => value !== other[index]);
  return at >= 0 && one[at]! < other[at]!;
}
