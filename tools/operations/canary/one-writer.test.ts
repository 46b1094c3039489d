// test: a stopped writer leaves nothing behind that keeps the process alive.
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { describe, expect, it, vi } from "vitest";
import { OneWriter } from "./one-writer.ts";
import { PartitionWatch } from "./partition-watch.ts";

describe("OneWriter", () => {
  it("sends nothing and leaves no connection open if it is stopped while it connects", async () => {
    await using server = createServer().listen(0, "127.0.0.1");
    await once(server, "listening");
    const leaderAddress = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    using _poll = vi
      .spyOn(PartitionWatch.prototype, "poll")
      .mockResolvedValue({ leaderId: 1, leaderAddress, leaderEpoch: 0, inSync: [1] });
    const accepted = once(server, "connection") as Promise<[Socket]>;

    const stopped = new OneWriter({ bootstrap: leaderAddress }, "orders").stop();

    const [socket] = await accepted;
    socket.on("data", () => socket.destroy());
    await Promise.all([stopped, once(socket, "close")]);
    expect(socket.bytesRead).toBe(0);
  });
});
