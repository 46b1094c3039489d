// test: an HTTP server on a free port whose responses the test decides, and which records its requests.
import { once } from "node:events";
import { createServer, type IncomingHttpHeaders, type OutgoingHttpHeaders } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";

export interface SeenRequest {
  readonly method: string;
  readonly url: URL;
  readonly headers: IncomingHttpHeaders;
  readonly bytes: Buffer;
  readonly body: string;
}

export interface Reply {
  readonly status?: number;
  readonly headers?: OutgoingHttpHeaders;
  /** Anything but text and bytes is sent as JSON. */
  readonly body?: unknown;
}

export interface HttpServer extends AsyncDisposable {
  readonly port: number;
  readonly url: string;
  readonly requests: readonly SeenRequest[];
}

export async function startHttp(
  reply: (request: SeenRequest) => Reply | Promise<Reply>,
): Promise<HttpServer> {
  const requests: SeenRequest[] = [];
  const server = createServer(async (incoming, response) => {
    const bytes = await buffer(incoming).catch(() => null);
    if (bytes === null) return;
    const url = new URL(incoming.url!, `http://${incoming.headers.host}`);
    const request = { method: incoming.method!, url, headers: incoming.headers, bytes, body: String(bytes) };
    requests.push(request);
    const { status = 200, headers = {}, body = "" } = await reply(request);
    const isRaw = typeof body === "string" || body instanceof Uint8Array;
    response.writeHead(status, headers).end(isRaw ? body : JSON.stringify(body));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  return {
    port,
    url: `http://127.0.0.1:${port}`,
    requests,
    async [Symbol.asyncDispose]() {
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}
