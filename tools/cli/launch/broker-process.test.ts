// test: checking over HTTP whether a broker is ready.

import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { describe, expect, it } from "vitest";
import { portsInUse } from "../../../base/real/free-ports.ts";
import { skipWhen } from "../../../test/parts/missing.ts";
import { notReady } from "./broker-process.ts";

async function serve(respond: RequestListener): Promise<AsyncDisposable & { address: string }> {
  const server = createServer(respond);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  return {
    address: `127.0.0.1:${port}`,
    [Symbol.asyncDispose]: async () => {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

describe("a broker that is asked whether it is ready", () => {
  it("says that it is, or why not", async () => {
    let status = 503;
    await using broker = await serve((request, response) => {
      response.writeHead(status).end(request.url === "/readyz" ? "the broker is fenced\n" : "");
    });
    expect(await notReady(broker.address)).toBe("the broker is fenced\n");
    status = 200;
    expect(await notReady(broker.address)).toBeNull();
  });

  it("does not answer when it is not there", async () => {
    const gone = await serve(() => {});
    await gone[Symbol.asyncDispose]();
    expect(await notReady(gone.address)).toContain("ECONNREFUSED");
  });

  it(
    "is asked from no port that a broker may want",
    skipWhen(process.platform === "linux" ? null : "it needs Linux"),
    async () => {
      let used: number[] | null = null;
      await using broker = await serve(async ({ socket }, response) => {
        used = await portsInUse("127.0.0.1", [socket.remotePort!]);
        response.end();
      });
      expect(await notReady(broker.address)).toBeNull();
      expect(used).toEqual([]);
    },
  );
});
