// test: the guards of the REST API's server, over a real socket.
import { type IncomingMessage, type OutgoingHttpHeaders, request } from "node:http";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { readWorkerSettings } from "../config/worker-settings.ts";
import { type ApiRequest, ok } from "./api-error.ts";
import { listen, type RestServer, sendRequest } from "./server.ts";

const json = { "content-type": "application/json" };
let server: RestServer;
let calls = 0;

beforeAll(async () => {
  server = await listen(
    readWorkerSettings({
      listeners: "http://127.0.0.1:0",
      "rest.advertised.host.name": "worker-1",
      "rest.allowed.hosts": "proxy.example",
    }),
  );
  const echo = async ({ body }: ApiRequest) => {
    calls++;
    return ok({ body });
  };
  server.serve({ "GET /": echo, "POST /": echo });
});
afterAll(() => server.close());

function open(method: string, headers: OutgoingHttpHeaders) {
  const sent = request({ host: "127.0.0.1", port: server.port, method, headers, agent: false });
  const response = new Promise<IncomingMessage>((resolve, reject) =>
    sent.on("response", resolve).on("error", reject),
  );
  return { sent, status: response.then((found) => found.resume().statusCode) };
}

it.each<[string, OutgoingHttpHeaders, string, number]>([
  ["POST", {}, "", 200],
  ["POST", { "content-type": "application/x-www-form-urlencoded" }, "", 200],
  ["POST", { "content-type": "Application/JSON; charset=utf-8" }, "{}", 200],
  ["POST", { ...json, host: "localhost:1", origin: "http://localhost:1" }, "{}", 200],
  ["POST", { ...json, origin: "https://proxy.example" }, "{}", 200],
  ["GET", { host: "worker-1:8083" }, "", 200],
  ["GET", { host: "proxy.example" }, "", 200],
  ["POST", {}, "{}", 415],
  ["POST", { "content-type": "text/plain; application/json" }, "{}", 415],
  ["POST", { origin: "http://page.example" }, "", 403],
  ["POST", { origin: "null" }, "", 403],
  ["POST", { ...json, host: "localhost:1", origin: "http://localhost:2" }, "{}", 403],
  ["POST", { ...json, host: "page.example", origin: "http://page.example" }, "{}", 403],
  ["GET", { host: "page.example" }, "", 403],
  ["POST", json, "{", 400],
])("%s with %j and body %j gets %i", async (method, headers, body, expected) => {
  const before = calls;
  const { sent, status } = open(method, headers);
  sent.end(body);
  expect([await status, calls - before]).toEqual([expected, expected === 200 ? 1 : 0]);
});

describe("a body of 200 MB", () => {
  const bytes = 200_000_000;

  it.each([{}, { expect: "100-continue" }])(
    "is refused before any of it is sent, with %j",
    async (headers) => {
      const { sent, status } = open("POST", { ...json, ...headers, "content-length": bytes });
      let isAskedFor = false;
      sent.on("continue", () => (isAskedFor = true)).flushHeaders();
      expect([await status, isAskedFor]).toEqual([413, false]);
      sent.destroy();
    },
  );

  it("is refused at the limit if it is chunked", async () => {
    const { sent, status } = open("POST", { ...json, connection: "keep-alive" });
    // The request is never finished, so only a server that stops reading can respond.
    sent.write(Buffer.alloc(5 * 1024 * 1024, " "));
    expect(await status).toBe(413);
    sent.destroy();
  });
});

it("forwards large numbers exactly", async () => {
  const body = { lsn: 2n ** 63n - 1n };
  const sent = {
    method: "POST",
    path: "/",
    params: {},
    query: new URLSearchParams(),
    authorization: null,
    body,
  };
  expect(await sendRequest(`http://127.0.0.1:${server.port}`, sent)).toEqual({ status: 200, body: { body } });
});
