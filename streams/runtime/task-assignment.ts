// core: divides the tasks of an application among its instances. A task stays where it is, or goes to an
// instance that has its entries on disk. One that has none first gets a copy, while the task goes on at its
// old place; then it asks for another division.
import type { TopicPartition } from "../../client/topic-partition.ts";

export interface TaskToAssign {
  /** SubTopology and partition: "0_3". */
  readonly name: string;
  readonly subTopology: number;
  readonly partitions: readonly TopicPartition[];
  readonly hasStores: boolean;
}

export interface Instance {
  readonly id: string;
  /** Tasks that it works on. */
  readonly owned: ReadonlySet<string>;
  /** Tasks whose entries it has, with the sum of its offsets in their changelogs. */
  readonly stored: Readonly<Record<string, number>>;
}

export interface Assignment {
  /** By instance. */
  readonly tasks: ReadonlyMap<string, readonly TaskToAssign[]>;
  /** Tasks whose entries an instance should keep, too. */
  readonly copies: ReadonlyMap<string, readonly string[]>;
  /** Tasks that an instance is to get once it has their entries. */
  readonly moves: ReadonlyMap<string, readonly string[]>;
}

/** An instance has caught up if it lacks at most so many changes. */
const lagMax = 10_000;
/** So many copies are made at a time for tasks that should move. */
const movesMax = 2;

export function assignTasks(
  tasks: readonly TaskToAssign[],
  instances: readonly Instance[],
  copies: number,
): Assignment {
  const division = new TaskAssignment(tasks, instances);
  return division.divide(copies);
}

class TaskAssignment {
  readonly #tasks: readonly TaskToAssign[];
  readonly #instances: readonly Instance[];
  readonly #assigned: ReadonlyMap<Instance, TaskToAssign[]>;
  readonly #copies: ReadonlyMap<Instance, string[]>;
  readonly #moves: ReadonlyMap<Instance, string[]>;

  constructor(tasks: readonly TaskToAssign[], instances: readonly Instance[]) {
    this.#tasks = tasks;
    this.#instances = [...instances].sort((one, other) => (one.id < other.id ? -1 : 1));
    this.#assigned = new Map(this.#instances.map((instance) => [instance, []]));
    this.#copies = new Map(this.#instances.map((instance) => [instance, []]));
    this.#moves = new Map(this.#instances.map((instance) => [instance, []]));
  }

  divide(copies: number): Assignment {
    const wanted = this.#chooseOwners();
    let moves = 0;
    for (const [task, instance] of wanted) {
      const owner = this.#ownerOf(task);
      const mustMove = owner === null || owner === instance || !task.hasStores;
      if (mustMove || this.#lagOf(instance, task) <= lagMax) {
        this.#assigned.get(instance)!.push(task);
        continue;
      }
      this.#assigned.get(owner)!.push(task);
      if (moves++ < movesMax) this.#moves.get(instance)!.push(task.name);
    }
    for (const [task] of wanted) if (task.hasStores) this.#addCopies(task, copies);
    const byId = <T>(given: ReadonlyMap<Instance, T>): Map<string, T> =>
      new Map([...given].map(([{ id }, value]) => [id, value]));
    return { tasks: byId(this.#assigned), copies: byId(this.#copies), moves: byId(this.#moves) };
  }

  #ownerOf({ name }: TaskToAssign): Instance | null {
    return this.#instances.find(({ owned }) => owned.has(name)) ?? null;
  }

  /** Changes of its entries that the instance lacks, as far as the group knows. */
  #lagOf(instance: Instance, { name }: TaskToAssign): number {
    const newest = Math.max(0, ...this.#instances.map(({ stored }) => stored[name] ?? 0));
    return newest - (instance.stored[name] ?? 0);
  }

  /**
   * Who should have each task in the end: equally many, of each sub-topology too, and as few moves as
   * possible.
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

  #addCopies(task: TaskToAssign, count: number): void {
    const hasIt = (instance: Instance): boolean => this.#assigned.get(instance)!.includes(task);
    const order = (instance: Instance): readonly number[] => [
      this.#lagOf(instance, task),
      this.#copies.get(instance)!.length,
      this.#assigned.get(instance)!.length,
    ];
    const others = this.#instances
      .filter((instance) => !hasIt(instance))
      .sort((one, other) => (isBefore(order(one), order(other)) ? -1 : 1));
    for (const instance of others.slice(0, count)) {
      if (!this.#moves.get(instance)!.includes(task.name)) this.#copies.get(instance)!.push(task.name);
    }
  }
}

function isBefore(one: readonly number[], other: readonly number[]): boolean {
  const at = one.findIndex((value, index) => value !== other[index]);
  return at >= 0 && one[at]! < other[at]!;
}
