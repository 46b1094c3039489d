// test: runs some group members on one topic, notes the records that they have processed and the partitions
// that they own, and waits for conditions.
import { until } from "../../support/until.ts";
import type { Assignment, Client, GroupMember, MemberOptions, Subscription } from "./group-member.ts";

export class GroupRun implements AsyncDisposable {
  readonly subscription: Subscription;
  readonly partitions: number;
  readonly members = new Map<string, GroupMember>();
  readonly ownership = new OwnershipCheck();
  /** The members that processed each value, with repetitions. */
  readonly readers = new Map<string, string[]>();
  readonly #byMember = new Map<string, number>();
  #lastNumber = 0;

  constructor(subscription: Subscription, partitions: number) {
    this.subscription = subscription;
    this.partitions = partitions;
  }

  /** Starts another member, without waiting until it has joined. */
  add(client: Client, options: MemberOptions = {}): GroupMember {
    const name = `${client.name} ${++this.#lastNumber}`;
    const member = client.member(name, options);
    this.ownership.follow(member);
    member.onRecord = ({ value }) => {
      this.readers.set(value, [...(this.readers.get(value) ?? []), name]);
      this.#byMember.set(name, this.processedBy(member) + 1);
    };
    member.start(this.subscription);
    this.members.set(name, member);
    return member;
  }

  processedBy(member: GroupMember): number {
    return this.#byMember.get(member.name) ?? 0;
  }

  async stop(member: GroupMember): Promise<void> {
    await member.stop();
    this.members.delete(member.name);
  }

  async kill(member: GroupMember): Promise<void> {
    await member.kill();
    this.members.delete(member.name);
  }

  /** Waits until each partition belongs to exactly one member, and each member has one. */
  async shared(timeoutMs = 30_000): Promise<void> {
    await this.until("the members share all partitions", () => this.#isShared(), timeoutMs);
  }

  #isShared(): boolean {
    const shares = [...this.members.values()].map((member) => member.assignment()?.partitions ?? []);
    const all = shares.flat();
    return (
      all.length === this.partitions &&
      new Set(all).size === this.partitions &&
      shares.every((share) => share.length > 0)
    );
  }

  /** Waits until all the values are processed. */
  async processed(values: Iterable<string>, timeoutMs = 30_000): Promise<void> {
    let missing = [...values];
    const isDone = (): boolean => {
      missing = missing.filter((value) => !this.readers.has(value));
      return missing.length === 0;
    };
    try {
      await this.until("all records are processed", isDone, timeoutMs);
    } catch (error) {
      const shown = missing.slice(0, 20).join(", ");
      throw new Error(`${missing.length} are missing: ${shown}\n${String(error)}`, { cause: error });
    }
  }

  async until(what: string, condition: () => boolean, timeoutMs = 30_000): Promise<void> {
    await until(what, condition, { timeoutMs, state: () => this.#state() });
  }

  #state(): string {
    const members = [...this.members.values()].map((member) => {
      const assignment = JSON.stringify(member.assignment());
      const output = `output:\n${member.lastOutput()}`;
      return `- ${member.name}: ${assignment}, ${this.processedBy(member)} records; ${output}`;
    });
    return [`${this.readers.size} values were processed`, ...members].join("\n");
  }

  /** The values that were processed more than once, with their members. */
  get repeated(): string[] {
    return [...this.readers]
      .filter(([, by]) => by.length > 1)
      .map(([value, by]) => `${value}: ${by.join(", ")}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.members.values()].map((member) => member.kill()));
  }
}

/**
 * Checks that no partition has two owners in one generation. Otherwise the coordinator or an assignor is
 * wrong.
 */
class OwnershipCheck {
  readonly conflicts: string[] = [];
  readonly #owners = new Map<string, string>();
  readonly #generations = new Set<number>();
  /** Names of the members that have reported a generation. */
  readonly reporters = new Set<string>();

  follow(member: GroupMember): void {
    member.onAssignment = (assignment) => this.note(member.name, assignment);
  }

  note(name: string, { generation, partitions }: Assignment): void {
    if (generation === null) return;
    this.#generations.add(generation);
    this.reporters.add(name);
    for (const partition of partitions) {
      const key = `${generation}/${partition}`;
      const owner = this.#owners.get(key);
      if (owner !== undefined && owner !== name)
        this.conflicts.push(`partition ${partition} in generation ${generation}: ${owner} and ${name}`);
      this.#owners.set(key, name);
    }
  }

  /** The number of generations with an assignment. */
  get generations(): number {
    return this.#generations.size;
  }
}
