// test: the ballast files of a log directory.
import { expect, it } from "vitest";
import { createVirtualWorld } from "../base/virtual/world.ts";
import { DiskSpace } from "./disk-space.ts";

it("completes a ballast file that a crash has left short", async () => {
  const world = createVirtualWorld({ seed: 1 });
  const env = world.addNode("n1").start();
  env.disk.makeDirectory("/data");
  const file = env.disk.open("/data/.ballast", { create: true });
  new DiskSpace({ env, paths: ["/data"], reserveBytes: 16_384 }).start(() => true);
  await world.runFor(1_000);
  expect(file.size()).toBe(8_192);
});
