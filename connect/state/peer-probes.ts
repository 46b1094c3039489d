// core: decides from connection attempts whether another worker has died. A refused connection proves that
// only if the address has worked before: otherwise the worker may be alive and advertise a wrong address.

const refusalsMax = 2;

export interface Peer {
  readonly memberId: string;
  readonly url: string;
}

interface History {
  readonly sinceMs: number;
  wasReachable: boolean;
  refusals: number;
  isReported: boolean;
}

export class PeerProbes {
  readonly #sessionTimeoutMs: number;
  #histories = new Map<string, History>();

  constructor(sessionTimeoutMs: number) {
    this.#sessionTimeoutMs = sessionTimeoutMs;
  }

  /** Takes one result for each current peer. A misconfigured peer is returned only once. */
  record(
    results: readonly (Peer & { readonly isRefused: boolean })[],
    nowMs: number,
  ): { readonly dead: readonly Peer[]; readonly misconfigured: readonly Peer[] } {
    const dead: Peer[] = [];
    const misconfigured: Peer[] = [];
    const histories = new Map<string, History>();
    for (const { isRefused, ...peer } of results) {
      const fresh = { sinceMs: nowMs, wasReachable: false, refusals: 0, isReported: false };
      const history = this.#histories.get(peer.memberId) ?? fresh;
      histories.set(peer.memberId, history);
      history.wasReachable ||= !isRefused;
      history.refusals = isRefused ? history.refusals + 1 : 0;
      if (history.wasReachable) {
        if (history.refusals >= refusalsMax) dead.push(peer);
      } else if (!history.isReported && nowMs - history.sinceMs > this.#sessionTimeoutMs) {
        // A dead worker's session would have expired by now.
        history.isReported = true;
        misconfigured.push(peer);
      }
    }
    this.#histories = histories;
    return { dead, misconfigured };
  }
}
