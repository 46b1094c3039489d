// test: http-sink against a server that redirects, refuses, and fails in the middle of a write.
import { describe, expect, it } from "vitest";
import { startHttp } from "../../../test/connect/servers/http.ts";
import { Decimal } from "../../data/schema.ts";
import { configTexts, requireOptions } from "../../options.ts";
import type { SinkRecord } from "../../record.ts";
import { tryOut } from "../../try-out.ts";
import { httpSink } from "./http-sink.ts";

const numbered = (count: number) => Array.from({ length: count }, (_, id) => ({ value: { id } }));
const send = (url: string, records: Partial<SinkRecord>[], more: object = {}) =>
  tryOut(httpSink, { options: { "http.url": url, ...more }, records });

async function open(url: string, note = "") {
  const options = requireOptions(httpSink.options, configTexts({ "http.url": url }));
  const context = { options, signal: new AbortController().signal, noteOf: () => note };
  return await httpSink.definition.open!(context as never);
}

const atOffsets = (offsets: number[], key: string | null = null) =>
  offsets.map((offset) => {
    const origin = { topic: "t", partition: 0, offset };
    return {
      key,
      keySchema: null,
      value: offset,
      valueSchema: null,
      id: `t-0-${offset}`,
      origin,
    } as SinkRecord;
  });

describe("a response", () => {
  it.each([301, 302, 303])("with status %i fails the task instead of becoming a GET", async (status) => {
    await using server = await startHttp(() => ({ status, headers: { location: "/moved" } }));
    await expect(send(server.url, numbered(1))).rejects.toThrow("configure the final URL");
    expect(server.requests).toHaveLength(1);
  });

  it.each([
    '{"path":"/hooks/a%20SECRET1?key=SECRET2"}',
    '{"path":"\\/hooks\\/a SECRET1"}',
    `${" ".repeat(785)}/hooks/a%20SECRET1`,
  ])("is quoted without the path and query of the request (%#)", async (body) => {
    await using server = await startHttp(() => ({ status: 500, body: `${body} failed` }));
    const sending = send(`${server.url}/hooks/a%20SECRET1?key=SECRET2`, numbered(1));
    await expect(sending).rejects.toThrow(/^(?!.*SEC).*failed/);
  });

  it("with status 307 is followed with the body, but without credentials for another origin", async () => {
    await using other = await startHttp(() => ({}));
    await using server = await startHttp(() => ({ status: 307, headers: { location: other.url } }));
    const more = { "http.headers.authorization": "Bearer a", "http.headers.additional": "X-Api-Key:b" };
    await send(server.url, numbered(1), more);
    expect(server.requests[0]!.headers).toMatchObject({ authorization: "Bearer a", "x-api-key": "b" });
    expect(other.requests).toMatchObject([{ method: "POST", body: '{"id":0}' }]);
    expect(JSON.stringify(other.requests[0]!.headers)).not.toMatch(/authorization|api-key/);
  });

  it.each([401, 403, 404, 405, 410, 415, 501, 507])("with status %i is not a bad record", async (status) => {
    await using server = await startHttp(() => ({ status }));
    await expect(send(server.url, numbered(1))).rejects.toThrow(`status ${status}`);
  });

  it("is a bad record, or a success, if the options say so", async () => {
    await using server = await startHttp(({ body }) => ({ status: body.includes("0") ? 404 : 303 }));
    const { rejected } = await send(server.url, numbered(2), {
      "rejected.statuses": 404,
      "accepted.statuses": 303,
    });
    expect(rejected).toMatchObject([{ record: { offset: 0 } }]);
  });

  it("passes Retry-After on to the task", async () => {
    await using server = await startHttp(() => ({ status: 429, headers: { "retry-after": "7" } }));
    await expect(send(server.url, numbered(1))).rejects.toMatchObject({
      name: "RetriableError",
      afterMs: 7_000,
    });
  });

  it("that refuses a batch costs only the bad record, and each half has its own key", async () => {
    const stored: number[] = [];
    await using server = await startHttp(({ body }) => {
      const ids = (JSON.parse(body) as { id: number }[]).map(({ id }) => id);
      if (ids.includes(5)) return { status: 422 };
      stored.push(...ids);
      return {};
    });
    const { rejected } = await send(server.url, numbered(8), { "batching.enabled": true });
    expect(stored).toEqual([0, 1, 2, 3, 4, 6, 7]);
    expect(rejected).toMatchObject([{ record: { offset: 5 }, reason: expect.stringContaining("422") }]);
    expect(new Set(server.requests.map(({ headers }) => headers["idempotency-key"])).size).toBe(
      server.requests.length,
    );
  });
});

describe("a request", () => {
  it("has exact numbers, and bytes unchanged", async () => {
    await using server = await startHttp(() => ({}));
    const value = {
      id: 2n ** 63n - 1n,
      price: Decimal.parse("0.12345678901234567890"),
      raw: Buffer.from([255]),
    };
    await send(server.url, [
      { key: 2n ** 60n, value },
      { key: 2n ** 60n, value: Buffer.from([0, 255, 128]) },
    ]);
    expect(server.requests[0]!.body).toBe(
      '{"id":9223372036854775807,"price":0.12345678901234567890,"raw":"/w=="}',
    );
    expect([...server.requests[1]!.bytes]).toEqual([0, 255, 128]);
  });

  it("keeps a key inside its segment of the URL", async () => {
    await using server = await startHttp(() => ({}));
    const records = ["a/b?c#d", "..", null].map((key) => ({ topic: "orders", key, value: 1 }));
    const { rejected } = await send(`${server.url}/\${topic}/\${key}`, records);
    expect(server.requests.map(({ url }) => url.pathname)).toEqual(["/orders/a%2Fb%3Fc%23d"]);
    expect(rejected).toHaveLength(2);
  });

  it.each<[object, Partial<SinkRecord>, string]>([
    [{}, {}, '["a \\"b\\"","42",{"id": 1},"/w=="]'],
    [{}, { valueSchema: { type: "string" } }, '["a \\"b\\"",42,{"id": 1},"/w=="]'],
    [{ "batch.prefix": "<", "batch.separator": "|" }, {}, '<a "b"|42|{"id": 1}|\ufffd]'],
  ])("gets a batch of text with %j and %j as %s", async (more, schema, body) => {
    await using server = await startHttp(() => ({}));
    const texts = ['a "b"', "42", '{"id": 1}'].map((value) => ({ value, ...schema }));
    await send(server.url, [...texts, { value: Buffer.of(255) }], { "batching.enabled": true, ...more });
    expect(server.requests.map((request) => request.body)).toEqual([body]);
  });

  it("batches only neighbours with the same URL, so that no record overtakes another", async () => {
    await using server = await startHttp(() => ({}));
    const records = ["a", "a", "b", "a"].map((key, value) => ({ key, value }));
    await send(`${server.url}/\${key}`, records, { "batching.enabled": true });
    expect(server.requests.map(({ url, body }) => url.pathname + body)).toEqual([
      "/a[0,1]",
      "/b[2]",
      "/a[3]",
    ]);
  });

  it("uses the credentials in the URL; no message shows them or the path", async () => {
    await using server = await startHttp(() => ({ status: 403 }));
    const url = `http://app:p%40ss@127.0.0.1:${server.port}/hook?token=abc`;
    await expect(send(url, numbered(1))).rejects.toThrow(/^http:\/\/127\.0\.0\.1:\d+\/\.\.\. responded/);
    expect(server.requests[0]!.headers.authorization).toBe(`Basic ${btoa("app:p@ss")}`);
  });

  it("for a token does not follow a redirect to another origin with the client's secret", async () => {
    await using other = await startHttp(() => ({ body: { access_token: "t" } }));
    await using server = await startHttp(({ url }) =>
      url.pathname === "/token" ? { status: 307, headers: { location: other.url } } : {},
    );
    const sending = send(server.url, numbered(1), {
      "http.authorization.type": "oauth2",
      "oauth2.access.token.url": `${server.url}/token`,
      "oauth2.client.id": "app",
      "oauth2.client.secret": "secret",
      "oauth2.client.authorization.mode": "url",
    });
    await expect(sending).rejects.toThrow("a redirect that is not safe to follow");
    expect(other.requests).toEqual([]);
  });

  it("is sent again with a new token when the old one has expired", async () => {
    let tokens = 0;
    await using server = await startHttp(({ url, headers }) => {
      if (url.pathname === "/token") return { body: { access_token: `t${++tokens}`, expires_in: "3600" } };
      return { status: headers.authorization === "Bearer t1" ? 401 : 200 };
    });
    const { rejected } = await send(server.url, numbered(4), {
      "http.authorization.type": "oauth2",
      "oauth2.access.token.url": `${server.url}/token`,
      "oauth2.client.id": "app",
      "oauth2.client.secret": "secret",
    });
    expect({ rejected, tokens }).toEqual({ rejected: [], tokens: 2 });
    expect(server.requests.filter(({ headers }) => headers.authorization === "Bearer t2")).toHaveLength(4);
  });
});

describe("a write that fails halfway", () => {
  it("continues in order when it is retried", async () => {
    await using server = await startHttp(() => ({ status: server.requests.length === 2 ? 503 : 200 }));
    const writer = await open(server.url);
    const records = atOffsets([1, 2, 3, 4], "same");
    await expect(writer.write(records)).rejects.toThrow("503");
    await writer.write(records);
    expect(server.requests.map(({ body }) => body)).toEqual(["1", "2", "2", "3", "4"]);
    expect(server.requests[0]!.headers["idempotency-key"]).toBe("t-0-1");
  });

  it("tells the next task which later records were delivered", async () => {
    let isRefusing = true;
    const stored: number[] = [];
    await using server = await startHttp(async ({ body }) => {
      if (body !== "2" || !isRefusing) return { body: stored.push(Number(body)) };
      await expect.poll(() => stored.length).toBe(3);
      return { status: 403 };
    });
    const first = await open(server.url);
    await expect(first.write(atOffsets([1, 2, 3, 4]))).rejects.toThrow("403");
    expect(first.safe!("t", 0)).toBe(2);
    isRefusing = false;
    const second = await open(server.url, first.note!("t", 0));
    await second.write(atOffsets([2, 3]));
    await second.write(atOffsets([4, 5]));
    expect(stored.toSorted()).toEqual([1, 2, 3, 4, 5]);
    expect(second.note!("t", 0)).toBe("");
  });
});
