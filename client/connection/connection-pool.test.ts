// test: closing the pool also ends the connections that are still being opened.
import { expect, it } from "vitest";
import { virtualEnv } from "../../base/virtual/world.ts";
import { Sleeper } from "../timers.ts";
import { ConnectionPool } from "./connection-pool.ts";

const settings = {
  clientId: "test",
  connectTimeoutMs: 60_000,
  requestTimeoutMs: 60_000,
  retryBackoffMs: 10,
  retryBackoffMaxMs: 10,
  onEvent: null,
};

it.each([0, 1_000])("does not wait for a silent broker when it is closed after %i ms", async (delayMs) => {
  const { world, env } = virtualEnv({ seed: 1 });
  const address = { host: "n1", port: 1 };
  let closed = 0;
  const events = { onData: () => {}, onDrain: () => {}, onClose: () => void closed++ };
  await world.run(env.network.listen({ ...address, onConnection: (socket) => socket.start(events) }));
  const sleeper = new Sleeper(env.clock);
  const pool = new ConnectionPool(env, settings, sleeper);
  let failure: unknown = null;
  pool.connect(address, "control").catch((error: unknown) => (failure = error));
  if (delayMs > 0) await world.runFor(delayMs);
  sleeper.close();
  pool.close();
  await world.runFor(1_000);
  expect(failure).toMatchObject({ code: "CLOSED" });
  expect(closed).toBe(1);
});
