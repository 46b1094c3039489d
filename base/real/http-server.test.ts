// test: the shared HTTP server, over real sockets on loopback.
import { once } from "node:events";
import { type IncomingMessage, type OutgoingHttpHeaders, request } from "node:http";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { expect, it, onTestFinished } from "vitest";
import { type HttpListenerOptions, type HttpRefusal, listenHttp, readBody } from "./http-server.ts";

const bodyBytesMax = 10;

/** Echoes the body. */
async function start(options: Partial<HttpListenerOptions> = {}) {
  const listener = await listenHttp({
    host: "127.0.0.1",
    port: 0,
    bodyBytesMax,
    handle: (incoming, response) =>
      readBody(incoming, bodyBytesMax).then(
        (body) => void response.end(body),
        ({ status }: HttpRefusal) => void response.writeHead(status ?? 500).end(),
      ),
    refuse: ({ status, message }, response) => void response.writeHead(status).end(message),
    ...options,
  });
  onTestFinished(listener.close);
  return listener;
}

function post(port: number, headers: OutgoingHttpHeaders = {}) {
  const sent = request({ host: "127.0.0.1", port, method: "POST", headers, agent: false });
  const answer = new Promise<IncomingMessage>((resolve, reject) => {
    sent.on("response", resolve).on("error", reject);
  }).then(async (response) => `${response.statusCode} ${await text(response)}`.trim());
  return { sent, answer };
}

it("handles pipelined requests in turn, and closes a connection that sends too many", async () => {
  const open = { now: 0, most: 0 };
  const { port } = await start({
    handle: async ({ url }, response) => {
      open.most = Math.max(open.most, ++open.now);
      if (url === "/never") return;
      await new Promise(setImmediate);
      open.now--;
      response.end(`<${url}>`);
    },
  });
  const get = (path: string, more = ""): string => `GET ${path} HTTP/1.1\r\nhost: localhost\r\n${more}\r\n`;
  const pipeline = (): Promise<string> => {
    const socket = connect(port, "127.0.0.1");
    socket.write(get("/a") + get("/b") + get("/c", "connection: close\r\n"));
    return text(socket);
  };
  expect((await pipeline()).match(/<.*?>/g)).toEqual(["</a>", "</b>", "</c>"]);
  expect(open.most).toBe(1);

  const flood = connect(port, "127.0.0.1").on("error", () => {});
  flood.resume().write(get("/never").repeat(5_000));
  await new Promise((resolve) => flood.once("close", resolve));
  await expect.poll(() => pipeline().catch(() => "")).toContain("</c>");
});

it.each<[Partial<HttpListenerOptions>, OutgoingHttpHeaders, string]>([
  [{}, {}, "200 hi"],
  [{}, { host: "page.example" }, "403 The host page.example is not allowed."],
  [{ isReadOnly: true }, { host: "page.example" }, "403 The host page.example is not allowed."],
  [{ ownHosts: ["node-1"] }, { host: "node-1:80" }, "200 hi"],
  [{}, { origin: "http://page.example" }, "403 The origin http://page.example may not make changes."],
  [{ isReadOnly: true }, { origin: "http://page.example" }, "200 hi"],
  [{ allowedHosts: ["Proxy.example"] }, { origin: "https://proxy.example" }, "200 hi"],
])("with options %j, answers headers %j with %s", async (options, headers, expected) => {
  const { sent, answer } = post((await start(options)).port, headers);
  sent.end("hi");
  expect(await answer).toBe(expected);
});

it.each<[OutgoingHttpHeaders, boolean, string]>([
  [{ "content-length": 10 }, true, "200"],
  [{ "content-length": 11 }, false, "413"],
  [{ "content-length": 10, host: "page.example" }, false, "403"],
])("asks only for a body that it will accept: %j", async (headers, isAskedFor, status) => {
  const { sent, answer } = post((await start()).port, { ...headers, expect: "100-continue" });
  sent.on("continue", () => sent.end("0123456789"));
  expect([(await answer).slice(0, 3), sent.writableEnded]).toEqual([status, isAskedFor]);
  sent.destroy();
});

it("refuses a chunked body at the limit, without waiting for its end", async () => {
  const { sent, answer } = post((await start()).port);
  sent.write("0123456789a");
  expect(await answer).toBe("413");
  sent.destroy();
});

it("closes the connection when the handler fails", async () => {
  const { sent, answer } = post((await start({ handle: () => Promise.reject(new Error("bug")) })).port);
  sent.end();
  await expect(answer).rejects.toMatchObject({ code: "ECONNRESET" });
});

it("drops connections over the limit, and closes with a request in progress", async () => {
  const handling = Promise.withResolvers<void>();
  const dropped = Promise.withResolvers<void>();
  const options = { connectionsMax: 1, handle: () => handling.resolve(), onDropped: dropped.resolve };
  const { port, close } = await start(options);
  const first = post(port);
  first.sent.end();
  await handling.promise;
  await Promise.all([once(connect(port, "127.0.0.1").resume(), "close"), dropped.promise]);
  await Promise.all([close(), expect(first.answer).rejects.toMatchObject({ code: "ECONNRESET" })]);
});

it("gives up on a client that does not finish its request", async () => {
  const socket = connect((await start({ receiveTimeoutMs: 50 })).port, "127.0.0.1");
  socket.write("POST / HTTP/1.1\r\n");
  expect(await text(socket)).toMatch(/^HTTP\/1.1 408/);
});

it("rejects with Node's error if the port is in use", async () => {
  const { port, isLocal } = await start();
  expect(isLocal).toBe(true);
  await expect(start({ port })).rejects.toMatchObject({ code: "EADDRINUSE" });
});
