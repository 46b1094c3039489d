// test: brokers that are alive must not be fenced. While there are no faults but blocking disk calls, and
// no process stalls for half a session timeout, heartbeats must arrive. After a change of the active
// controller, brokers need some time to find it.
import type { MetadataImage } from "../../../cluster/metadata/image.ts";
import type { SimNode } from "../sim-node.ts";
import type { ClusterView } from "./cluster-view.ts";

const probeEveryMs = 25;
/** The effects of a fault, such as a dead connection that is still in use, end within this time. */
const recoveryMs = 8_000;

export class LivenessCheck {
  readonly #view: ClusterView;
  readonly #calmForMs: () => number;
  readonly #sessionMs: number;
  /** By node: the process, and when its next probe is due. */
  readonly #probes = new Map<SimNode, { life: number; dueMs: number }>();
  /** When a process was last found to have stalled for too long. */
  #stalledAtMs = Number.NEGATIVE_INFINITY;
  /** When another controller became active. */
  #controllerSinceMs = Number.NEGATIVE_INFINITY;

  constructor(view: ClusterView, calmForMs: () => number) {
    this.#view = view;
    this.#calmForMs = calmForMs;
    this.#sessionMs = Number(view.plan.settings["broker.session.timeout.ms"]);
  }

  get #nowMs(): number {
    return this.#view.cluster.world.scheduler.nowMs;
  }

  checkNode(node: SimNode): void {
    if (node.running !== null && this.#probes.get(node)?.life !== node.lives) this.#probe(node);
  }

  /** Sets a timer in the process: how late it fires shows how long the process stalled. */
  #probe(node: SimNode): void {
    const life = node.lives;
    this.#probes.set(node, { life, dueMs: this.#nowMs + probeEveryMs });
    node.machine.runAfter(probeEveryMs, () => {
      this.#noteLate(node);
      this.#probe(node);
    });
  }

  #noteLate(node: SimNode): void {
    const lateMs = this.#nowMs - (this.#probes.get(node)?.dueMs ?? this.#nowMs);
    if (lateMs > this.#sessionMs / 2) this.#stalledAtMs = this.#nowMs;
  }

  /** Call this when there is a newer metadata image. */
  changed(before: MetadataImage): void {
    for (const node of this.#view.cluster.nodes) if (node.isUp) this.#noteLate(node);
    const { latest, checks } = this.#view;
    if (latest.epoch !== before.epoch) this.#controllerSinceMs = this.#nowMs;
    const lastCauseMs = Math.max(this.#stalledAtMs, this.#controllerSinceMs);
    if (this.#nowMs - lastCauseMs < 2 * this.#sessionMs || this.#calmForMs() < recoveryMs) return;
    const fenced = [...latest.brokers.values()].filter(
      ({ id, epoch, fenced }) => fenced && before.brokers.get(id)?.fenced === false && epoch >= 0,
    );
    checks.hold(
      "node: a broker that stalls for less than its session timeout is not fenced",
      fenced.length === 0,
      () => `${fenced.map(({ id }) => `n${id}`)} fenced at ${latest.end}, with no fault but slow disk calls`,
    );
  }
}
