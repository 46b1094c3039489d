// test: gRPC's framing, however the bytes are cut into chunks.
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { MessageSplitter, MessageTooLargeError, prefixBytes, writePrefix } from "./message-splitter.ts";

function framed(message: Uint8Array): Buffer {
  const frame = Buffer.concat([Buffer.alloc(prefixBytes, 0xff), message]);
  writePrefix(frame);
  return frame;
}

/** Overwrites a buffer as soon as it is given back. */
const buffers = {
  take: (length: number) => Buffer.alloc(length),
  give: (buffer: Buffer) => buffer.fill(0xdb),
};

describe("a message splitter", () => {
  it("passes on each message with its last byte", () => {
    const messages = fc.array(fc.uint8Array({ maxLength: 300, size: "max" }), { maxLength: 6 });
    const cuts = fc.array(fc.oneof(fc.nat(6), fc.nat(400)), { maxLength: 40, size: "max" });
    fc.assert(
      fc.property(messages, cuts, (sent, lengths) => {
        const frames = sent.map(framed);
        const bytes = Buffer.concat(frames);
        let end = 0;
        const ends = frames.map(({ length }) => (end += length));
        const received: Buffer[] = [];
        const splitter = new MessageSplitter(
          300,
          buffers,
          (message) => void received.push(Buffer.from(message)),
        );
        let at = 0;
        for (const length of [...lengths, bytes.length]) {
          expect(splitter.push(bytes.subarray(at, (at += length)))).toBe(null);
          expect(received.length).toBe(ends.filter((one) => one <= at).length);
        }
        const hex = (message: Uint8Array): string => Buffer.from(message).toString("hex");
        expect(received.map(hex)).toEqual(sent.map(hex));
      }),
    );
  });

  it.each([11, 2 ** 31, 2 ** 32 - 1])("refuses %i bytes over a limit of 10 at their prefix", (length) => {
    const received: number[] = [];
    const splitter = new MessageSplitter(10, buffers, (message) => void received.push(message.length));
    const prefix = Buffer.alloc(prefixBytes);
    prefix.writeUInt32BE(length, 1);
    const error = splitter.push(Buffer.concat([framed(Buffer.alloc(10)), prefix]));
    expect(error).toBeInstanceOf(MessageTooLargeError);
    expect(error?.message).toContain(`${length} bytes`);
    expect(received).toEqual([10]);
  });

  it("refuses a compressed message", () => {
    const splitter = new MessageSplitter(10, buffers, () => expect.unreachable());
    expect(splitter.push(Buffer.of(1, 0, 0, 0, 1, 7))?.message).toContain("compressed");
  });
});
