// shell: checks whether a node's peer port refuses connections, which suggests that its process is gone.
import type { Clock } from "../../base/ports/clock.ts";
import type { PeerAddress, Peers } from "../../proto/peer/peer-api.ts";
import { isRefusal } from "../../proto/peer/refusal.ts";

const timeoutMs = 200;
/** A dying process may close its listener after its connections, which resets the first attempt. */
const attempts = 2;
const retryMs = 10;

/** Never rejects. Uses new connections, because an existing one may report the result of an older attempt. */
export async function refusesConnections(peers: Peers, clock: Clock, address: PeerAddress): Promise<boolean> {
  for (let attempt = 0; attempt < attempts; attempt++) {
    if (attempt > 0) await new Promise<void>((resolve) => clock.after(retryMs, resolve));
    try {
      await callOnce(peers, address);
      return false;
    } catch (error) {
      if (isRefusal(error)) return true;
    }
  }
  return false;
}

async function callOnce(peers: Peers, address: PeerAddress): Promise<void> {
  const caller = peers.connect(address);
  try {
    // Any call without an effect will do.
    await caller.leaderEpochs({ partitions: [] }, { timeoutMs });
  } finally {
    caller.close();
  }
}
