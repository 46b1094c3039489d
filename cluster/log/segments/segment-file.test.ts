// test: a file whose writes wait in memory looks like one whose writes do not, at every moment.

import { setImmediate as nextTurn } from "node:timers/promises";
import { describe, expect, it } from "vitest";
import { DiskError } from "../../../base/disk-error.ts";
import { MemoryDisk } from "../../../base/memory/disk.ts";
import type { DiskFile } from "../../../base/ports/disk.ts";
import { SeededRandom } from "../../../base/virtual/seeded-random.ts";
import { WriteBehindFile } from "./segment-file.ts";

/** Its background writes end or fail when the test says so. */
class HeldFile {
  readonly inner = new MemoryDisk().open("/file", { create: true });
  readonly held: { run: () => void; fail: (error: unknown) => void }[] = [];
  syncs = 0;
  isClosed = false;

  readonly file: DiskFile = {
    path: this.inner.path,
    size: () => this.inner.size(),
    writeAt: (buffers, position) => this.inner.writeAt(buffers, position),
    writeInBackground: (buffers, position) =>
      new Promise((resolve, reject) => {
        const run = (): void => {
          this.inner.writeAt(buffers, position);
          resolve();
        };
        this.held.push({ run, fail: reject });
      }),
    readAt: (into, position) => this.inner.readAt(into, position),
    prefetch: (position, length) => this.inner.prefetch(position, length),
    truncate: (size) => this.inner.truncate(size),
    sync: async () => void this.syncs++,
    close: () => void (this.isClosed = true),
  };

  async let(act: "run" | "fail", error?: unknown): Promise<void> {
    const next = this.held.shift();
    if (act === "run") next?.run();
    else next?.fail(error);
    await nextTurn();
  }
}

/** Lets all settled promises run their handlers. */

const pace = { isSlow: true, nowMs: () => 0, tookMs: () => {}, writeFailed: () => {} };
const text = (value: string): Uint8Array => Buffer.from(value);

function contentOf(file: Pick<DiskFile, "size" | "readAt">): string {
  const bytes = new Uint8Array(file.size() + 3);
  return Buffer.from(bytes.subarray(0, file.readAt(bytes, 0))).toString("latin1");
}

const diskFull = new DiskError({ code: "ENOSPC", path: "/file", doing: "write" });
const diskFailed = new DiskError({ code: "EIO", path: "/file", doing: "write" });

describe("a file that is written behind", () => {
  it("reads, cuts and grows like a file whose writes wait for nothing", async () => {
    for (let seed = 1; seed <= 200; seed++) {
      const random = new SeededRandom(seed);
      const held = new HeldFile();
      const file = new WriteBehindFile(held.file, pace);
      const model = new MemoryDisk().open("/model", { create: true });
      for (let step = 0; step < 40; step++) {
        const size = model.size();
        const kind = random.below(10);
        if (kind < 5) {
          const bytes = text(String.fromCharCode(97 + random.below(26)).repeat(1 + random.below(9)));
          const position = random.chance(0.9) ? size : random.below(size + 4);
          file.writeAt([bytes, bytes], position);
          model.writeAt([bytes, bytes], position);
        } else if (kind < 7) {
          const to = random.below(size + 3);
          file.truncate(to);
          model.truncate(to);
        } else await held.let("run");
        expect([seed, step, file.size(), contentOf(file)]).toEqual([
          seed,
          step,
          model.size(),
          contentOf(model),
        ]);
        const from = random.below(size + 2);
        const into = new Uint8Array(5);
        const expected = new Uint8Array(5);
        expect(file.readAt(into, from)).toBe(model.readAt(expected, from));
        expect(into).toEqual(expected);
      }
      while (held.held.length > 0) await held.let("run");
      expect(file.written()).toBeNull();
      expect(contentOf(held.inner)).toBe(contentOf(model));
    }
  });

  it("syncs what was written before the call, and waits for nothing that came after it", async () => {
    const held = new HeldFile();
    const file = new WriteBehindFile(held.file, pace);
    file.writeAt([text("a")], 0);
    let isSynced = false;
    const synced = file.sync().then(() => (isSynced = true));
    await nextTurn();
    file.writeAt([text("b")], 1);
    expect([isSynced, held.syncs]).toEqual([false, 0]);
    await held.let("run");
    await synced;
    expect([held.syncs, file.written()]).toEqual([1, expect.any(Promise)]);
  });

  it("keeps what a full disk refuses, fails the sync, and writes it with the next", async () => {
    const held = new HeldFile();
    const file = new WriteBehindFile(held.file, pace);
    file.writeAt([text("abc")], 0);
    let isWritten = false;
    void file.written()?.then(() => (isWritten = true));
    const refused = expect(file.sync()).rejects.toBe(diskFull);
    await held.let("fail", diskFull);
    await refused;
    expect([contentOf(file), isWritten, held.held.length]).toEqual(["abc", false, 0]);
    const synced = file.sync();
    await held.let("run");
    await synced;
    expect([contentOf(held.inner), isWritten]).toEqual(["abc", true]);
  });

  it("writes nothing more once the disk has failed, and says so to all who ask", async () => {
    const held = new HeldFile();
    const file = new WriteBehindFile(held.file, pace);
    file.writeAt([text("abc")], 0);
    const written = expect(file.written()).rejects.toBe(diskFailed);
    await held.let("fail", diskFailed);
    await written;
    file.writeAt([text("def")], 3);
    await expect(file.written()).rejects.toBe(diskFailed);
    await expect(file.sync()).rejects.toBe(diskFailed);
    expect([held.held.length, held.syncs]).toEqual([0, 0]);
  });

  it("writes what waits before it is closed", async () => {
    const held = new HeldFile();
    const file = new WriteBehindFile(held.file, pace);
    file.writeAt([text("abc")], 0);
    file.close();
    expect(held.isClosed).toBe(false);
    await held.let("run");
    expect([contentOf(held.inner), held.isClosed]).toEqual(["abc", true]);
  });
});
