// shell: one connection to each other node, opened when it is first needed, and again when the address of the
// node has changed.
import type { MetadataImage } from "../../cluster/metadata/image.ts";
import type { PeerAddress, PeerCaller, Peers } from "../../proto/peer/peer-api.ts";

export class PeerConnections {
  readonly #peers: Peers;
  readonly #addressOf: (nodeId: number) => PeerAddress | null;
  readonly #open = new Map<number, { address: PeerAddress; caller: PeerCaller }>();

  constructor(peers: Peers, addressOf: (nodeId: number) => PeerAddress | null) {
    this.#peers = peers;
    this.#addressOf = addressOf;
  }

  /** Throws when the address of the node is not known. */
  connect(nodeId: number): PeerCaller {
    const address = this.#addressOf(nodeId);
    const open = this.#open.get(nodeId);
    const isCurrent =
      address === null || (open?.address.host === address.host && open.address.port === address.port);
    if (open !== undefined && isCurrent) return open.caller;
    if (address === null) throw new Error(`the address of node ${nodeId} is not known`);
    open?.caller.close();
    const caller = this.#peers.connect(address);
    this.#open.set(nodeId, { address, caller });
    return caller;
  }

  close(): void {
    for (const { caller } of this.#open.values()) caller.close();
    this.#open.clear();
  }
}

/** The address with which a broker has registered; null if there is no such broker. */
export function registeredAddress(image: MetadataImage, nodeId: number): PeerAddress | null {
  const broker = image.brokers.get(nodeId);
  return broker === undefined ? null : { nodeId, host: broker.peerHost, port: broker.peerPort };
}
