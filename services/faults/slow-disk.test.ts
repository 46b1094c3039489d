// test: a slow disk delays every kind of sync, and a production broker has none.
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, it } from "vitest";
import type { Clock } from "../../base/ports/clock.ts";
import type { Env } from "../../base/ports/env.ts";
import { realClock } from "../../base/real/clock.ts";
import { realDisk } from "../../base/real/disk.ts";
import { temporaryFolder } from "../../test/support/folders.ts";
import { withLauncherFaults } from "./launcher-faults.ts";
import { slowDisk } from "./slow-disk.ts";

it("holds back each kind of sync once, and only while it is slow", async () => {
  let timer = Promise.withResolvers<{ ms: number; run: () => void }>();
  const after: Clock["after"] = (ms, run) => {
    timer.resolve({ ms, run });
    return { cancel: () => {} };
  };
  let delayMs = 0;
  const disk = slowDisk(realDisk(), { ...realClock(), after }, () => delayMs);
  const folder = temporaryFolder();
  const file = disk.open(join(folder, "log"), { create: true });
  const syncs = [
    () => file.sync(),
    () => file.syncData!(),
    () => disk.syncDirectory(folder),
    () => disk.writeSmallFile!(join(folder, "small"), Uint8Array.of(1)),
  ];
  for (const sync of syncs) {
    timer = Promise.withResolvers();
    delayMs = 200;
    const done = sync();
    const { ms, run } = await timer.promise;
    expect([ms, await Promise.race([done, nextTurn("waiting")])]).toEqual([200, "waiting"]);
    run();
    await done;
    delayMs = 0;
    await sync();
  }
  file.close();
});

it("leaves a broker alone that no development cluster has started", () => {
  const env = {} as Env;
  const listeners = process.listenerCount("message");
  expect(withLauncherFaults(env)).toBe(env);
  expect(process.listenerCount("message")).toBe(listeners);
});
