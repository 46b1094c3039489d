// test: finding free ports.
import { once } from "node:events";
import { createServer } from "node:net";
import { expect, it } from "vitest";
import { freePort, portsInUse } from "./free-ports.ts";

it("returns distinct ports, and reports one as in use once a server listens on it", async () => {
  const ports = await Promise.all([freePort(), freePort(), freePort()]);
  expect(new Set(ports).size).toBe(3);
  await using server = createServer().listen(ports[1], "127.0.0.1");
  await once(server, "listening");
  expect(await portsInUse("127.0.0.1", ports)).toEqual([ports[1]]);
});
