// test: the ObjectStore contract on SeaweedFS, with its permissions and after a kill.
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished, vi } from "vitest";
import { openStore } from "../../base/real/open-store.ts";
import { missingS3, type S3Role, type S3Server, startS3 } from "../connect/servers/s3.ts";
import { skipWhen } from "../parts/missing.ts";
import {
  bytesOf,
  keysOf,
  objectStoreContract,
  permanent,
  textOf,
  transient,
} from "./object-store-contract.ts";

describe("S3", skipWhen(missingS3), () => {
  let server: S3Server;
  beforeAll(async () => {
    server = await startS3();
  }, 200_000);
  afterAll(() => server?.[Symbol.asyncDispose]());
  afterEach(() => void vi.unstubAllEnvs());

  /** The SDK reads the variables at a store's first request. */
  async function open(role: S3Role, path: string, env: Record<string, string> = {}) {
    for (const [name, value] of Object.entries({ ...server.envFor(role), ...env })) vi.stubEnv(name, value);
    const store = await openStore(`s3://${path}`);
    onTestFinished(() => store.close());
    return store;
  }
  const refusal = (text: string) => ({ ...permanent, message: expect.stringContaining(text) });

  objectStoreContract(async () => ({
    store: await open("writer", `${await server.createBucket()}/my shop`),
  }));

  it("reads with read-only keys, and names the missing right", async () => {
    const bucket = await server.createBucket();
    await (await open("writer", bucket)).put("a", bytesOf("one"));
    const store = await open("reader", bucket);
    expect([await keysOf(store), await textOf(store, "a")]).toEqual([["a"], "one"]);
    for (const bytes of [1, 8 << 20]) {
      await expect(store.put("b", [new Uint8Array(bytes)])).rejects.toMatchObject(refusal("s3:PutObject"));
    }
    await expect(store.delete(["a"])).rejects.toMatchObject(refusal("s3:DeleteObject"));
  });

  it.each([
    [{ AWS_SECRET_ACCESS_KEY: "wrong" }, "Check AWS_ACCESS_KEY_ID"],
    [{ AWS_ACCESS_KEY_ID: "wrong" }, "Check AWS_ACCESS_KEY_ID"],
    [{ AWS_ACCESS_KEY_ID: "", AWS_SECRET_ACCESS_KEY: "" }, "Set AWS_ACCESS_KEY_ID"],
  ])("names the remedy for %j", async (env, remedy) => {
    const store = await open("writer", await server.createBucket(), env);
    await expect(store.get("a")).rejects.toMatchObject(refusal(remedy));
  });

  it("does not take a missing bucket for an empty one", async () => {
    const store = await open("writer", "absent");
    await expect(store.get("a")).rejects.toMatchObject(refusal("create the bucket"));
    await expect(keysOf(store)).rejects.toMatchObject(refusal("create the bucket"));
  });

  it("continues after the server was killed", { timeout: 200_000 }, async () => {
    const store = await open("writer", await server.createBucket(), { AWS_REGION: "" });
    await store.put("a", bytesOf("one"));
    await server.kill();
    await expect(store.get("a")).rejects.toMatchObject(transient);
    await server.restart();
    await store.put("b", bytesOf("two"));
    expect([await textOf(store, "a"), await textOf(store, "b")]).toEqual(["one", "two"]);
  });
});
