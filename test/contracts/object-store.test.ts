// test: the ObjectStore contract in a folder and in the simulated bucket, and what is special about each.
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { describe, expect, it, onTestFinished } from "vitest";
import { folderStore } from "../../base/real/folder-store.ts";
import { openStore } from "../../base/real/open-store.ts";
import { retryingStore } from "../../base/retrying-store.ts";
import { VirtualBucket } from "../../base/virtual/object-store.ts";
import { virtualEnv } from "../../base/virtual/world.ts";
import { testSeed } from "../parts/seed.ts";
import {
  bytesOf,
  keysOf,
  objectStoreContract,
  permanent,
  textOf,
  transient,
} from "./object-store-contract.ts";

function inFolder() {
  const parent = fs.mkdtempSync(join(tmpdir(), "ottla-store-"));
  onTestFinished(() => fs.rmSync(parent, { recursive: true, force: true }));
  const root = join(parent, "new", "my store");
  return { parent, root, store: folderStore(root) };
}

function inBucket() {
  const { world, node, env } = virtualEnv({ seed: testSeed });
  const bucket = new VirtualBucket(world);
  return {
    world,
    node,
    env,
    bucket,
    store: bucket.connect(env),
    run: (work: Promise<void>) => world.run(work),
  };
}

describe("a folder", () => {
  objectStoreContract(async () => inFolder());

  it("creates nothing until the first put, and then only private files", async () => {
    const { parent, root, store } = inFolder();
    await Promise.all([store.get("a/b"), keysOf(store), store.delete(["a/b"])]);
    expect(fs.readdirSync(parent)).toEqual([]);
    await store.put("a/b", []);
    const modes = ["", "a", "a/b"].map((name) => fs.statSync(join(root, name)).mode & 0o777);
    expect(modes).toEqual([0o700, 0o700, 0o600]);
  });

  it("starts no call while the allowed number hang, even if those were aborted", async () => {
    const { root } = inFolder();
    const store = folderStore(root, 1);
    await store.put("a", bytesOf("one"));
    // Opening a named pipe blocks a thread, as a hung mount does.
    execFileSync("mkfifo", [join(root, "hung")]);
    const first = new AbortController();
    const second = new AbortController();
    const hung = store.getRange("hung", { last: 1 }, first.signal);
    const givenUp = store.put("b", [], second.signal);
    const waiting = textOf(store, "a");
    for (const one of [first, second]) one.abort();
    await expect(givenUp).rejects.toMatchObject(transient);
    fs.closeSync(fs.openSync(join(root, "hung"), "w"));
    await hung;
    expect([await waiting, await keysOf(store)]).toEqual(["one", ["a"]]);
  });

  it("sorts a folder where its keys belong", async () => {
    const { store } = inFolder();
    const keys = ["a-b/c", "a.b", "a/b", "a0"];
    for (const key of keys) await store.put(key, []);
    expect([await keysOf(store), await keysOf(store, "", "a.b")]).toEqual([keys, keys.slice(2)]);
  });

  it("lists no foreign or temporary files, and removes only its own abandoned ones", async () => {
    const { root, store } = inFolder();
    await store.put("a/b/c", []);
    const [old = "", recent = ""] = ["0", "1"].map((digit) => `~${digit.repeat(36)}.tmp`);
    for (const name of [old, recent, "my notes~"]) fs.writeFileSync(join(root, name), "");
    for (const name of [old, "my notes~"]) fs.utimesSync(join(root, name), 0, 0);
    fs.symlinkSync(root, join(root, "loop"));
    expect(await keysOf(store)).toEqual(["a/b/c"]);
    await store.delete(["a/b/c"]);
    expect(fs.readdirSync(root).sort()).toEqual(["loop", "my notes~", recent]);
  });

  it("puts while deletes remove the same folders", async () => {
    const { root } = inFolder();
    const churn = async (key: string) => {
      const store = folderStore(root);
      for (let round = 0; round < 25; round++) {
        await store.put(key, bytesOf(key));
        expect(await keysOf(store)).toContain(key);
        await store.delete([key]);
      }
    };
    await Promise.all(["a/b/c/1", "a/b/c/2", "a/b/3"].map(churn));
    expect(fs.readdirSync(root)).toEqual([]);
  });

  it("reports a root that has disappeared or is a file", async () => {
    const { root, store } = inFolder();
    await store.put("a", []);
    fs.rmSync(root, { recursive: true });
    await expect(store.put("b", [])).rejects.toThrow("its disk is mounted");
    fs.writeFileSync(root, "");
    await expect(keysOf(store)).rejects.toThrow("it should be a folder");
  });
});

describe("openStore", () => {
  it("takes a path or a file URL", async () => {
    const { root } = inFolder();
    for (const url of [root, `${root}/`, pathToFileURL(root).href]) {
      expect((await openStore(url)).url).toBe(`${root}/`);
    }
  });

  it.each([
    ...["", "gs://b", "https://a:hush@b", "s3://", "s3:/b", "s3://b:9000/c", "s3://b/../c", "s3://b//c"],
    ...["s3://a:hush@b", "s3://a:hush/x@b", "s3://b?key=hush", "s3://b--x-s3", "file://b/c", "file:b"],
  ])("refuses %j", async (url) => {
    const refusal = { exitCode: 2, message: expect.not.stringContaining("hush") };
    await expect(openStore(url)).rejects.toMatchObject(refusal);
  });
});

describe("the simulated bucket", () => {
  objectStoreContract(async () => inBucket());

  it("enforces rights", async () => {
    const { world, env, bucket } = inBucket();
    const writer = bucket.connect(env, { delete: false });
    const reader = bucket.connect(env, { write: false });
    await world.run(writer.put("a", bytesOf("one")));
    for (const call of [() => writer.delete(["a"]), () => reader.delete(["a"]), () => reader.put("b", [])]) {
      await expect(world.run(call())).rejects.toMatchObject(permanent);
    }
    expect(await world.run(textOf(reader, "a"))).toBe("one");
    expect(bucket.requests).toEqual({ put: 2, get: 1, list: 0, delete: 2 });
  });

  it("applies a late put after its client has crashed, and never responds", async () => {
    const { world, node, bucket, store } = inBucket();
    bucket.faults = { latePut: 1 };
    const put = store.put("a", []);
    await world.runUntil(() => bucket.requests.put === 1, { withinMs: 100 });
    node.crash({ kind: "process" });
    expect(bucket.objects.size).toBe(0);
    await expect(world.run(Promise.race([put, store.put("b", [])]))).rejects.toThrow("has not settled");
    expect([...bucket.objects.keys()]).toEqual(["a"]);
  });
});

describe("retryingStore", () => {
  it("hides all transient faults, in the same way for the same seed", async () => {
    const traceOfRun = async () => {
      const { world, env, bucket, store: plain } = inBucket();
      bucket.faults = { failBefore: 0.2, failAfter: 0.2, stall: 0.1, latePut: 0.1 };
      const store = retryingStore(plain, { env, patienceMs: Number.POSITIVE_INFINITY });
      const keys = Array.from({ length: 50 }, (_, at) => `a/${at}`).sort();
      await world.run(Promise.all(keys.map((key) => store.put(key, bytesOf(key)))));
      expect(await world.run(keysOf(store))).toEqual(keys);
      expect(await world.run(Promise.all(keys.map((key) => textOf(store, key))))).toEqual(keys);
      expect(bucket.requests.put).toBeGreaterThan(keys.length);
      return world.traceHash();
    };
    expect(await traceOfRun()).toBe(await traceOfRun());
  });

  it("reports retries, gives up after its patience, and does not retry a permanent error", async () => {
    const { world, env, bucket } = inBucket();
    const messages: string[] = [];
    const onRetry = (message: string) => void messages.push(message);
    const store = retryingStore(bucket.connect(env, { write: false }), { env, patienceMs: 60_000, onRetry });
    await expect(world.run(store.put("a", []))).rejects.toMatchObject(permanent);
    expect(messages).toEqual([]);
    bucket.isDown = true;
    const message = expect.stringContaining("unavailable. Gave up after 60 s.");
    await expect(world.run(store.get("a"))).rejects.toMatchObject({ ...transient, message });
    expect(messages).toHaveLength(bucket.requests.get - 1);
  });

  it("aborts late attempts, and extends the deadline until a slow link gets through", async () => {
    const { world, env, store } = inBucket();
    const signals: (AbortSignal | undefined)[] = [];
    const get = (_: string, signal?: AbortSignal) => {
      signals.push(signal);
      return new Promise<null>((resolve) => env.clock.after(70_000, () => resolve(null)));
    };
    await world.run(retryingStore({ ...store, get }, { env, patienceMs: 300_000 }).get("a"));
    expect(signals.map((signal) => signal?.aborted)).toEqual([true, true, false]);
  });

  it("gives puts that share a slow link the time for all their bytes", async () => {
    const { world, env, store } = inBucket();
    let attempts = 0;
    const put = () => new Promise<void>((resolve) => env.clock.after(40_000 + attempts++, resolve));
    const slow = retryingStore({ ...store, put }, { env, patienceMs: 300_000 });
    await world.run(Promise.all([..."abcdefgh"].map((key) => slow.put(key, [new Uint8Array(1e6)]))));
    expect(attempts).toBe(8);
  });

  it.each([{ stall: 1 }, { failBefore: 1 }])("aborts at once during %j", async (faults) => {
    const { world, env, bucket, store: plain } = inBucket();
    Object.assign(bucket, { faults, lateMaxMs: 1e12 });
    const stop = new AbortController();
    const call = retryingStore(plain, { env, signal: stop.signal, patienceMs: 60_000 }).get("a");
    await world.runFor(5_000);
    stop.abort();
    await expect(call).rejects.toMatchObject(permanent);
  });
});
