// test: finding free ports.
import { once } from "node:events";
import { createServer } from "node:net";
import { expect, it, vi } from "vitest";
import { freeFirstPort, freePort, portsInUse } from "./free-ports.ts";

it("returns distinct ports, and reports one as in use once a server listens on it", async () => {
  const ports = await Promise.all([freePort(), freePort(), freePort()]);
  expect(new Set(ports).size).toBe(3);
  await using server = createServer().listen(ports[1], "127.0.0.1");
  await once(server, "listening");
  expect(await portsInUse("127.0.0.1", ports)).toEqual([ports[1]]);
});

it("does not hand out the ports of a broker that has yet to start", async () => {
  const first = await freeFirstPort("127.0.0.1", 1);
  using _ = vi.spyOn(Math, "random").mockReturnValueOnce((first + 5 - 20_000) / 12_700);
  expect(await freeFirstPort("127.0.0.1", 1)).not.toBe(first);
});
