// test: a disturbance for the contract suite, in which a server keeps dropping its connections.
import { setTimeout as sleep } from "node:timers/promises";
import type { Relay } from "../../connect/index.ts";

export async function flap(relay: Relay): Promise<void> {
  for (let drop = 0; drop < 5; drop++) {
    relay.begin();
    relay.end();
    await sleep(250);
  }
}
