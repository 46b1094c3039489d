// test: the transport of queries, over real sockets on loopback.
import { type IncomingMessage, request } from "node:http";
import { afterAll, beforeAll, expect, it } from "vitest";
import { freePort } from "../../base/real/free-ports.ts";
import type { QueryHandler } from "../queries/query-protocol.ts";
import { sendQuery, serveQueries } from "./query-server.ts";

const measure: QueryHandler = async ({ body }) => ({ status: 200, body: Buffer.from(String(body.length)) });
const mebibyte = 1024 * 1024;
let address: string;
let stop: () => Promise<void>;

beforeAll(async () => {
  address = `127.0.0.1:${await freePort()}`;
  stop = await serveQueries(address, measure);
});
afterAll(() => stop());

const ask = (bytes: number) => sendQuery(address, { path: "/query", body: Buffer.alloc(bytes) }, 20_000);

it("responds to a query that is too large, and frees the buffer of each query", async () => {
  expect((await ask(4 * mebibyte + 1)).status).toBe(413);
  for (let round = 0; round < 17; round++)
    expect(String((await ask(4 * mebibyte)).body)).toBe(String(4 * mebibyte));
});

it("refuses a foreign host name on loopback", async () => {
  const options = { method: "POST", headers: { host: "page.example" }, agent: false };
  const response = await new Promise<IncomingMessage>((resolve, reject) =>
    request(`http://${address}/query`, options, resolve).on("error", reject).end(),
  );
  expect(response.resume().statusCode).toBe(403);
});

it("names the option if the port is in use", async () => {
  await expect(serveQueries(address, measure)).rejects.toMatchObject({
    code: "STORE_UNAVAILABLE",
    message: expect.stringContaining(`queryAddress ${address}: listen EADDRINUSE`),
  });
});
