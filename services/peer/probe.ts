// shell: checks whether a node's peer port accepts connections. A refusal suggests that its process is gone.
import type { Clock } from "../../base/ports/clock.ts";
import { isRefusal } from "../../proto/errors.ts";
import type { PeerAddress, Peers } from "../../proto/peer/peer-api.ts";

const refusalTimeoutMs = 200;
/** gRPC's status for a call that the peer does not know. */
const unimplemented = 12;
/** A dying process may close its listener after its connections, which resets the first attempt. */
const attempts = 2;
const retryMs = 10;

/** Never rejects. Uses new connections, because an existing one may report the result of an older attempt. */
export async function refusesConnections(peers: Peers, clock: Clock, address: PeerAddress): Promise<boolean> {
  for (let attempt = 0; attempt < attempts; attempt++) {
    if (attempt > 0) await new Promise<void>((resolve) => clock.after(retryMs, resolve));
    try {
      await callOnce(peers, address, refusalTimeoutMs);
      return false;
    } catch (error) {
      if (isRefusal(error)) return true;
    }
  }
  return false;
}

/** Resolves with the reason why a broker does not respond on a new connection, or with null if it does. */
export async function connectionError(
  peers: Peers,
  address: PeerAddress,
  timeoutMs: number,
): Promise<string | null> {
  try {
    await callOnce(peers, address, timeoutMs);
    return null;
  } catch (error) {
    const { message, cause } = error as Error & { cause?: { code?: number } };
    // Releases 0.1 and 0.2 lack this call. Their error still shows that they are reachable.
    return cause?.code === unimplemented ? null : message;
  }
}

async function callOnce(peers: Peers, address: PeerAddress, timeoutMs: number): Promise<void> {
  const caller = peers.connect(address);
  try {
    // Any call without an effect will do.
    await caller.leaderEpochs({ partitions: [] }, { timeoutMs });
  } finally {
    caller.close();
  }
}
