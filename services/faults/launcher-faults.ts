// adapter: lets the launcher of a development cluster slow down this broker process. The only way in is the
// IPC channel to that launcher: there is no setting, request or signal for it. The broker stalls its own
// thread instead of being stopped by SIGSTOP, so nobody's death can leave it stopped.
import type { Env } from "../../base/ports/env.ts";
import { slowDisk } from "./slow-disk.ts";
import { fullSpeed, type Slowness, slowCycle } from "./slowness.ts";

/** Returns `env` itself unless such a launcher has started this process. */
export function withLauncherFaults(env: Env): Env {
  if (process.env.OTTLA_DEV_BROKER !== "1" || !process.connected) return env;
  let current = fullSpeed;
  let timer: NodeJS.Timeout | undefined;
  const neverChanged = new Int32Array(new SharedArrayBuffer(4));
  const stall = (): void => {
    Atomics.wait(neverChanged, 0, 0, slowCycle.stalledMs);
    timer = setTimeout(stall, slowCycle.runningMs).unref();
  };
  const apply = (slowness: Slowness): void => {
    current = slowness;
    clearTimeout(timer);
    if (slowness.isSlow) timer = setTimeout(stall, 0).unref();
  };
  process.on("message", (slowness: Slowness) => {
    env.log.info({ ...slowness }, "the launcher has changed this broker's speed");
    apply(slowness);
  });
  process.once("disconnect", () => apply(fullSpeed));
  return { ...env, disk: slowDisk(env.disk, env.clock, () => current.syncDelayMs) };
}
