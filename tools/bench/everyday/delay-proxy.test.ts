// test: the proxy delays both directions, keeps the bytes in order, and passes on the end of a connection.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { buffer } from "node:stream/consumers";
import { expect, it } from "vitest";
import { freePort } from "../../../base/real/free-ports.ts";
import { DelayProxy } from "./delay-proxy.ts";

it("adds its delay to each direction", async () => {
  using proxy = new DelayProxy(3);
  expect(await proxy.addedRoundTripMs()).toBeGreaterThan(5);
  expect(proxy.forwarded.heldMs / proxy.forwarded.chunks).toBeGreaterThan(2.8);
});

it("delivers and counts all bytes before it closes a connection", async () => {
  const sent = randomBytes(8_000_000);
  await using server = createServer((socket) => socket.end(sent)).listen(0, "127.0.0.1");
  await once(server, "listening");
  using proxy = new DelayProxy(1);
  const port = await proxy.forward((server.address() as AddressInfo).port);
  expect(sent.equals(await buffer(connect(port, "127.0.0.1")))).toBe(true);
  expect(proxy.forwarded.bytes).toBe(sent.length);
});

it("closes a connection whose target does not listen yet", async () => {
  using proxy = new DelayProxy(1);
  expect(await buffer(connect(await proxy.forward(await freePort()), "127.0.0.1"))).toHaveLength(0);
});
