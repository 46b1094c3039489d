// test: makes the disk, CPU or network of a simulated node slow. The fault outlasts the node's restarts.
import type { Timer } from "../../base/ports/clock.ts";
import type { VirtualWorld } from "../../base/virtual/world.ts";
import type { SlowPart } from "../../proto/peer/peer-api.ts";
import type { SimNode } from "./sim-node.ts";

/**
 * Each sync or round trip takes `delayMs`, or the process runs 5% of the time between pauses of that length.
 * Returns the function that ends the fault.
 */
export function slowDown(
  { world, nodes }: { world: VirtualWorld; nodes: readonly SimNode[] },
  node: SimNode,
  part: SlowPart,
  delayMs: number,
): () => void {
  if (part === "disk") {
    const { faults } = node.machine.disk;
    const { syncMs } = faults;
    faults.syncMs = [delayMs, 1.1 * delayMs];
    return () => void Object.assign(faults, { syncMs });
  }
  if (part === "network") {
    const setDelays = (range: readonly [number, number]): void => {
      for (const { name } of nodes.filter((other) => other !== node)) {
        world.fabric.setDelay(node.name, name, range);
        world.fabric.setDelay(name, node.name, range);
      }
    };
    setDelays([0.5 * delayMs, 0.55 * delayMs]);
    return () => setDelays(world.fabric.settings.delayMs);
  }
  let timer: Timer;
  const run = (): void => {
    if (node.isUp) node.machine.pause(delayMs);
    timer = world.scheduler.after(delayMs / 0.95, { label: "fault.limp", life: null, run });
  };
  run();
  return () => timer.cancel();
}
