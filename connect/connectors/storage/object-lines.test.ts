// test: objects as different programs save them give the same lines.
import { Readable } from "node:stream";
import { gzipSync } from "node:zlib";
import { expect, it } from "vitest";
import { objectLines } from "./object-lines.ts";

async function linesOf(chunks: Iterable<Uint8Array>): Promise<string[]> {
  return (await Array.fromAsync(objectLines(Readable.from(chunks), null))).flat().map(({ text }) => text);
}

const byteByByte = (bytes: Buffer): Buffer[] => [...bytes].map((byte) => Buffer.of(byte));
const lines = ["Köln 😀", "", "a\u2028b"];

it.each([
  ["LF", Buffer.from(`${lines.join("\n")}\n`)],
  ["CR", Buffer.from(lines.join("\r"))],
  ["CR LF and a byte order mark", Buffer.from(`\ufeff${lines.join("\r\n")}`)],
  ["UTF-16", Buffer.from(`\ufeff${lines.join("\r\n")}`, "utf16le")],
  ["gzip in two members", Buffer.concat([gzipSync(`\ufeff${lines[0]}\n`), gzipSync(`\n${lines[2]}`)])],
])("reads %s", async (_form, bytes) => {
  expect(await linesOf([bytes])).toEqual(lines);
  expect(await linesOf(byteByByte(bytes))).toEqual(lines);
});

it("refuses Parquet by name", async () => {
  await expect(linesOf([Buffer.from("PAR1\x15\x04 and more")])).rejects.toThrow("it is a Parquet file");
});

it("passes on the error of a download that breaks off inside gzip", async () => {
  function* broken(): Iterable<Uint8Array> {
    yield gzipSync("some lines\n").subarray(0, 20);
    throw Object.assign(new Error("aborted"), { code: "ECONNRESET" });
  }
  await expect(linesOf(broken())).rejects.toMatchObject({ code: "ECONNRESET" });
});
