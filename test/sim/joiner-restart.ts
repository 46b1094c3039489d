// test: the fault "joinerRestart": a replica dies while its leader asks the controller to add it to the
// ISR, and registers again before the controller reads the request, which then has an old broker
// epoch (KIP-903). By chance this hardly ever happens, so this waits for such a request and delays it.
import type { SeededRandom } from "../../base/virtual/seeded-random.ts";
import type { AlterPartitionRequest } from "../../proto/peer/peer-api.ts";
import type { PeerTap } from "../../services/peer/link-peers.ts";
import type { SimCluster } from "./sim-cluster.ts";
import type { SimNode } from "./sim-node.ts";

export interface JoinerRestartOptions {
  cluster: SimCluster;
  random: SeededRandom;
  sessionMs: number;
  after: (delayMs: number, run: () => void) => void;
}

export class JoinerRestart {
  readonly #options: JoinerRestartOptions;
  /** The replica whose request to join is awaited. */
  #joiner: SimNode | null = null;
  #number = 0;

  constructor(options: JoinerRestartOptions) {
    this.#options = options;
  }

  /** The replica dies so that it has to rejoin, and dies again while it is rejoining. */
  begin(node: SimNode): boolean {
    if (this.#joiner !== null) return false;
    const number = ++this.#number;
    this.#joiner = node;
    node.crash({ kind: "process" });
    this.#startSoon(node);
    this.#options.after(6_000, () => {
      if (this.#number === number) this.#joiner = null;
    });
    return true;
  }

  readonly tap: PeerTap = ({ from, to, service, value }) => {
    const joiner = this.#joiner;
    if (joiner === null || service !== "alterPartition" || !("brokerEpoch" in (value as object))) return;
    if (from === joiner.name) return;
    const { items } = value as AlterPartitionRequest;
    if (!items.some(({ isr }) => isr.some(({ nodeId }) => nodeId === joiner.id))) return;
    this.#joiner = null;
    const { cluster, sessionMs, after } = this.#options;
    const { fabric } = cluster.world;
    // Shorter than a session, because the sender must still be the leader when the controller reads the
    // request.
    const delayMs = 0.85 * sessionMs;
    fabric.setDelay(from, to, [delayMs, delayMs]);
    after(1, () => {
      fabric.setDelay(from, to, fabric.settings.delayMs);
      if (joiner.isUp) joiner.crash({ kind: "process" });
      this.#startSoon(joiner);
    });
  };

  #startSoon(node: SimNode): void {
    const { after, random } = this.#options;
    after(random.between(1, 20), () => {
      if (!node.isUp) node.start();
    });
  }
}
