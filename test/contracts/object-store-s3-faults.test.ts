// test: how the S3 store handles responses that a healthy server does not send on request.
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { afterEach, expect, it, onTestFinished, vi } from "vitest";
import { openStore } from "../../base/real/open-store.ts";
import { awsEnv } from "../connect/servers/aws-env.ts";
import { bytesOf, keysOf, permanent, textOf, transient } from "./object-store-contract.ts";

type Reply = (response: ServerResponse, request: IncomingMessage) => unknown;

afterEach(() => void vi.unstubAllEnvs());

/** Sends the replies in order, and then repeats the last one. */
async function mock(...replies: Reply[]) {
  const requests: (IncomingMessage & { body: Buffer })[] = [];
  const server = createServer(async (request, response) => {
    const count = requests.push(Object.assign(request, { body: await buffer(request) }));
    replies[Math.min(count, replies.length) - 1]!(response, request);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const env = { ...awsEnv((server.address() as AddressInfo).port, "key", "secret"), AWS_REGION: "" };
  for (const [name, value] of Object.entries({ ...env, AWS_DEFAULT_REGION: "" })) vi.stubEnv(name, value);
  const store = await openStore("s3://lake/p");
  onTestFinished(() => {
    store.close();
    server.close().closeAllConnections();
  });
  return { store, requests };
}

function ok(body = ""): Reply {
  return (response) => response.end(body);
}

function refuse(status: number, code: string, headers = {}): Reply {
  const body = `<Error><Code>${code}</Code><Message>No.</Message></Error>`;
  return (response) => response.writeHead(status, headers).end(body);
}

function page(keys: string[], rest: string): Reply {
  const contents = keys.map((key) => `<Contents><Key>${key}</Key><Size>1</Size></Contents>`).join("");
  return ok(`<ListBucketResult>${contents}${rest}</ListBucketResult>`);
}

function undeleted(...codes: string[]): Reply {
  const errors = codes.map(
    (code) => `<Error><Key>p/a</Key><Code>${code}</Code><Message>No.</Message></Error>`,
  );
  return ok(`<?xml version="1.0"?><DeleteResult>${errors.join("")}</DeleteResult>`);
}

it.each([
  [503, "SlowDown", true],
  [500, "InternalError", true],
  [400, "RequestTimeout", true],
  [400, "BadDigest", true],
  [400, "IncompleteBody", true],
  [400, "ExpiredToken", false],
  [403, "AccessDenied", false],
  [403, "InvalidObjectState", false],
  [404, "NoSuchBucket", false],
  [404, "NotFound", false],
  [501, "NotImplemented", false],
])("classifies %i %s, and leaves retries to the caller", async (status, code, isTransient) => {
  const { store, requests } = await mock(refuse(status, code));
  const error = { name: "StoreError", isTransient, message: expect.stringContaining("s3://lake/p/a") };
  await expect(store.get("a")).rejects.toMatchObject(error);
  await expect(store.put("a", bytesOf("one"))).rejects.toMatchObject(error);
  expect(requests).toHaveLength(2);
});

it("waits for the renewal of a token that has worked", async () => {
  const { store } = await mock(ok(), refuse(400, "ExpiredToken"));
  await store.put("a", []);
  await expect(store.put("a", [])).rejects.toMatchObject(transient);
});

it("sends Content-MD5 with puts and deletes", async () => {
  const { store, requests } = await mock(ok(), undeleted());
  await store.put("a", [...bytesOf("one"), ...bytesOf("two")]);
  await store.delete(["a"]);
  expect(String(requests[0]!.body)).toBe("onetwo");
  for (const { headers, body } of requests) {
    expect(headers["content-md5"]).toBe(createHash("md5").update(body).digest("base64"));
  }
});

it.each(["destroy", "resetAndDestroy"] as const)("fails if a body is cut off by %s", async (cut) => {
  const { store } = await mock((response, { socket }) =>
    response.writeHead(200, { "content-length": 100 }).write("<half>", () => socket[cut]()),
  );
  await expect(store.get("a")).rejects.toMatchObject(transient);
  await expect(keysOf(store)).rejects.toMatchObject(transient);
});

it.each([false, true])("closes a stalled connection on abort (in the body: %s)", async (hasHeaders) => {
  const stop = new AbortController();
  const { store, requests } = await mock((response) =>
    hasHeaders
      ? response.write("half", () => setImmediate(() => setImmediate(() => stop.abort())))
      : stop.abort(),
  );
  await expect(store.get("a", stop.signal)).rejects.toMatchObject(transient);
  await expect.poll(() => requests[0]!.socket.destroyed).toBe(true);
});

it("continues after an empty page, and skips foreign keys", async () => {
  const { store, requests } = await mock(
    page([], "<IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>"),
    page(["p/b/", "p/b/c", "p/my notes"], "<IsTruncated>false</IsTruncated>"),
  );
  expect(await keysOf(store, "", "a")).toEqual(["b/c"]);
  expect(requests[0]!.url).toMatch(/^\/lake\/?\?.*start-after=p%2Fa/);
  expect(requests[1]!.url).toContain("continuation-token=t");
});

it.each([
  ok(),
  ok("<html>Hello</html>"),
  ok("<ListBucketResult><Con"),
  page([], "<IsTruncated>true</IsTruncated>"),
])("does not take a broken listing for an empty one (%#)", async (reply) => {
  await expect(keysOf((await mock(reply)).store)).rejects.toMatchObject(transient);
});

it("finds the errors inside a delete's 200", async () => {
  const { store } = await mock(
    undeleted("NoSuchKey"),
    undeleted("InternalError"),
    undeleted("InternalError", "AccessDenied"),
  );
  await store.delete(["a"]);
  await expect(store.delete(["a"])).rejects.toMatchObject(transient);
  const message = expect.stringMatching(/p\/a.*s3:DeleteObject/);
  await expect(store.delete(["a"])).rejects.toMatchObject({ ...permanent, message });
});

it("follows a redirect to the bucket's region, and stays there", async () => {
  const redirect = refuse(301, "PermanentRedirect", { "x-amz-bucket-region": "eu-west-1" });
  const { store, requests } = await mock((response, request) =>
    (request.headers.authorization?.includes("/eu-west-1/") ? ok("one") : redirect)(response, request),
  );
  expect(await Promise.all([textOf(store, "a"), textOf(store, "b")])).toEqual(["one", "one"]);
  expect(requests[0]!.headers.authorization).toContain("/us-east-1/");
  const before = requests.length;
  await store.get("c");
  expect(requests).toHaveLength(before + 1);
});
