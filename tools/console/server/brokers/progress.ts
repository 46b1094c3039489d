// The reassignments in progress and the throttles, as the cluster reports them, whoever set them.
import { pause } from "../../../../base/real/pause.ts";
import type { Admin } from "../../../../client/index.ts";
import { type BrokerThrottle, throttleOf } from "../../../operations/balance/reassignment.ts";
import { ClusterState } from "../cluster/cluster-state.ts";
import type { ConsoleContext } from "../context.ts";
import { type Reading, Source } from "../source.ts";

export interface MovingRow {
  readonly topic: string;
  readonly partition: number;
  readonly from: readonly number[];
  readonly to: readonly number[];
  /** Of all new replicas together. Null if the size is unknown. */
  readonly bytes: number | null;
  readonly copied: number;
  /** Why it cannot advance. */
  readonly obstacle: string | null;
}

export interface Moves {
  readonly moving: readonly MovingRow[];
  /** Further moves, in topics that the login may not describe. */
  readonly unseen: number;
  readonly throttles: readonly BrokerThrottle[];
}

/** A broker that has just died must not hold up the figures of the others. */
const brokerTimeoutMs = 1_500;

export class MovesWatch {
  readonly #state: ClusterState;
  readonly #admin: Admin;
  readonly #moves = new Source(() => this.#load());
  readonly #throttles = new Source(() => this.#ofBrokers((id) => throttleOf(this.#admin, id)), 4_000);

  constructor(context: ConsoleContext) {
    this.#state = context.shared(ClusterState);
    this.#admin = context.newAdmin();
  }

  async read(): Promise<Reading<Moves>> {
    const [moves, throttles] = await Promise.all([this.#moves.read(), this.#throttles.read()]);
    return { ...moves, data: { ...moves.data, throttles: throttles.data } };
  }

  outdate(): void {
    this.#moves.outdate();
    this.#throttles.outdate();
  }

  async #upIds(): Promise<number[]> {
    const { brokers } = (await this.#state.brokers.read()).data;
    return brokers.filter(({ state }) => state === "up").map(({ id }) => id);
  }

  /** The results of the brokers that respond in time. */
  async #ofBrokers<T>(request: (id: number) => Promise<T | null>): Promise<T[]> {
    const ids = await this.#upIds();
    const finished = new AbortController();
    const late = pause(brokerTimeoutMs, finished.signal).then(() => null);
    const results = await Promise.all(ids.map((id) => Promise.race([request(id).catch(() => null), late])));
    finished.abort();
    return results.filter((one) => one !== null);
  }

  async #load(): Promise<Omit<Moves, "throttles">> {
    const all = await this.#admin.listPartitionReassignments();
    if (all.length === 0) return { moving: [], unseen: 0 };
    const [topics, up, dirs] = await Promise.all([
      this.#state.topics.read(),
      this.#upIds(),
      this.#ofBrokers((id) => this.#admin.describeLogDirs([id])),
    ]);
    const visible = new Set(topics.data.map(({ name }) => name));
    const sizes = new Map<string, number>();
    for (const { brokerId, replicas } of dirs.flat())
      for (const one of replicas) sizes.set(`${brokerId} ${one.partition} ${one.topic}`, one.sizeBytes);
    const moving = all
      .filter(({ topic }) => visible.has(topic))
      .map(({ topic, partition, replicas, adding, removing }): MovingRow => {
        const sizeOn = (id: number): number | undefined => sizes.get(`${id} ${partition} ${topic}`);
        const from = replicas.filter((id) => !adding.includes(id));
        const to = replicas.filter((id) => !removing.includes(id));
        const known = from.flatMap((id) => sizeOn(id) ?? []);
        const size = Math.max(0, ...known);
        const copied = adding.reduce((sum, id) => sum + Math.min(size, sizeOn(id) ?? 0), 0);
        const bytes = known.length === 0 ? null : size * adding.length;
        const down = from.some((id) => up.includes(id)) ? adding.filter((id) => !up.includes(id)) : from;
        const obstacle = down.length === 0 ? null : `Broker ${down.join(", ")} is down`;
        return { topic, partition, from, to, bytes, copied, obstacle };
      });
    return { moving, unseen: all.length - moving.length };
  }
}
