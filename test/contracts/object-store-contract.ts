// test: what every ObjectStore must do.
import { expect, it } from "vitest";
import type { ByteRange, ObjectStore } from "../../base/ports/object-store.ts";
import { listAll } from "../../base/retrying-store.ts";

export interface StoreUnderTest {
  /** Empty. */
  readonly store: ObjectStore;
  /** Advances virtual time, if the store needs that. */
  run?(work: Promise<void>): Promise<void>;
}

export const bytesOf = (text: string): Uint8Array[] => [Buffer.from(text)];
export const permanent = { name: "StoreError", isTransient: false };
export const transient = { name: "StoreError", isTransient: true };

export async function textOf(store: ObjectStore, key: string): Promise<string | null> {
  const bytes = await store.get(key);
  return bytes && Buffer.from(bytes).toString();
}

export async function keysOf(store: ObjectStore, prefix = "", after?: string): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key } of listAll(store, prefix, after)) keys.push(key);
  return keys;
}

export function objectStoreContract(create: () => Promise<StoreUnderTest>): void {
  const test = (name: string, body: (store: ObjectStore) => Promise<void>): void =>
    it(name, async () => {
      const { store, run = (work) => work } = await create();
      await run(body(store)).finally(() => store.close());
    });

  test("starts empty", async (store) => {
    expect(store.url).toMatch(/\/$/);
    expect(await keysOf(store)).toEqual([]);
    expect(await store.get("a/b")).toBeNull();
    await store.delete(["a/b"]);
    await store.delete([]);
  });

  test("stores the concatenation of any number of parts", async (store) => {
    const many = Array.from({ length: 3_000 }, (_, at) => new Uint8Array(at + 1).fill(at).subarray(1));
    for (const [key, parts] of Object.entries({ "a/many": many, "a/none": [], "a/empty": bytesOf("") })) {
      await store.put(key, parts);
      expect(Buffer.concat(parts).equals((await store.get(key))!)).toBe(true);
    }
    const objects = [];
    for await (const object of listAll(store, "a/")) objects.push(object);
    expect(objects.map(({ bytes }) => bytes)).toEqual([0, 4_498_500, 0]);
  });

  test("reads ranges, which end with the object", async (store) => {
    await store.put("a/b", bytesOf("0123456789"));
    const read = async (range: ByteRange): Promise<string> =>
      `${Buffer.from((await store.getRange("a/b", range))!)}`;
    expect([await read({ last: 3 }), await read({ last: 50 })]).toEqual(["789", "0123456789"]);
    const texts = await Promise.all([0, 8, 10, 30].map((position) => read({ position, length: 4 })));
    expect(texts).toEqual(["0123", "89", "", ""]);
    expect(await store.getRange("a/missing", { last: 1 })).toBeNull();
  });

  test("allows repeated calls, and shares no bytes with the caller", async (store) => {
    const parts = bytesOf("one");
    await Promise.all([store.put("a/b", parts), store.put("a/b", parts)]);
    parts[0]!.fill(0);
    (await store.get("a/b"))!.fill(0);
    expect(await textOf(store, "a/b")).toBe("one");
    await store.delete(["a/b", "a/missing"]);
    await store.delete(["a/b"]);
    expect(await keysOf(store)).toEqual([]);
  });

  test("lists in key order, by prefix and after any key", async (store) => {
    const keys = ["B", "a/b/c", "a/b0", "a/c", "a0", "a_/d", "b/.e"];
    for (const key of keys.toReversed()) await store.put(key, bytesOf(key));
    expect(await keysOf(store)).toEqual(keys);
    for (const prefix of ["", "a/", "a/b/", "c/"]) {
      for (const after of [...keys, "A", "a/", "a/a/a", "a/b/", "a/b/a", "z"]) {
        const expected = keys.filter((key) => key.startsWith(prefix) && key > after);
        expect(await keysOf(store, prefix, after), `${prefix} after ${after}`).toEqual(expected);
      }
    }
  });

  test("lists and deletes more than 1,000 keys", async (store) => {
    const keys = Array.from({ length: 1_050 }, (_, at) => `p/${at % 11}/${at}`).sort();
    for (let at = 0; at < keys.length; at += 30) {
      await Promise.all(keys.slice(at, at + 30).map((key) => store.put(key, [])));
    }
    expect((await store.list({ prefix: "" })).cursor).not.toBeNull();
    expect(await keysOf(store, "p/")).toEqual(keys);
    expect(await keysOf(store, "", keys[9])).toEqual(keys.slice(10));
    await store.delete(keys.slice(0, 1_000));
    expect(await keysOf(store)).toEqual(keys.slice(1_000));
  });

  test("refuses invalid keys", async (store) => {
    for (const key of ["", "../a", "a/../b", "/a", "a//b", "a/.", "a\\b", "a b", "a\n"]) {
      await expect(store.put(key, [])).rejects.toMatchObject(permanent);
      await expect(store.get(key)).rejects.toMatchObject(permanent);
      await expect(store.delete([key])).rejects.toMatchObject(permanent);
      await expect(store.list({ prefix: `${key}/` })).rejects.toMatchObject(permanent);
    }
  });

  test("rejects aborted calls", async (store) => {
    const signal = AbortSignal.abort();
    await expect(store.put("a", [], signal)).rejects.toMatchObject(transient);
    await expect(store.get("a", signal)).rejects.toMatchObject(transient);
    await expect(store.list({ prefix: "" }, signal)).rejects.toMatchObject(transient);
    await expect(store.delete(["a"], signal)).rejects.toMatchObject(transient);
  });
}
