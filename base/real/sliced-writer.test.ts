// test: what the target of a sliced writer receives, and when.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { Writable } from "node:stream";
import { expect, it } from "vitest";
import { SlicedWriter, sliceBytes } from "./sliced-writer.ts";

function target(onWrite: (bytes: Buffer, done: (error?: Error) => void) => void): Writable {
  return new Writable({
    writev: (writes, done) => onWrite(Buffer.concat(writes.map(({ chunk }) => chunk)), done),
  }).on("error", () => {});
}

it("passes on every byte in order, never more than a slice at once, and ends after the last", async () => {
  const received: Buffer[] = [];
  const socket = target((bytes, done) => {
    received.push(bytes);
    setImmediate(done);
  });
  const writer = new SlicedWriter(socket);
  const chunks = [1, 3 * sliceBytes + 7, 0, sliceBytes - 7, 20, sliceBytes].map((size) => randomBytes(size));
  for (const chunk of chunks) writer.write(chunk);
  writer.end();
  await once(socket, "finish");
  expect(Buffer.concat(received).equals(Buffer.concat(chunks))).toBe(true);
  expect(Math.max(...received.map(({ length }) => length))).toBe(sliceBytes);
});

it("shows its progress within a write, and releases all writes when the target fails", async () => {
  const waiting: ((error?: Error) => void)[] = [];
  const writer = new SlicedWriter(target((_, done) => waiting.push(done)));
  const released = [0, 1].map(() => new Promise((resolve) => writer.write(randomBytes(500_000), resolve)));
  waiting.pop()!();
  expect(writer.takenBytes).toBe(sliceBytes);
  waiting.pop()!(new Error("reset"));
  expect(await Promise.all(released)).toMatchObject([{ message: "reset" }, { message: "reset" }]);
});
