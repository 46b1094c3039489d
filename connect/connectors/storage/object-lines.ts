// Turns the bytes of an object into lines. It recognizes gzip and byte order marks by the content.
import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { encodingOf, isGzip } from "../../../base/formats/encoding.ts";
import { type Line, LineDecoder } from "../files/line-decoder.ts";

type Chunks = AsyncIterable<Uint8Array>;

/** Enough to recognize a compression or an encoding. */
const headBytes = 8;
const lineBytesMax = 64 * 1024 * 1024;

/** Returns the first bytes of a stream, and the whole stream. */
async function peek(input: Chunks): Promise<{ readonly head: Uint8Array; readonly all: Chunks }> {
  const iterator = input[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (head.length < headBytes) {
    const next = await iterator.next();
    if (next.done === true) break;
    head = Buffer.concat([head, next.value]);
  }
  async function* all(): Chunks {
    yield head;
    yield* { [Symbol.asyncIterator]: () => iterator };
  }
  return { head, all: all() };
}

/** Runs a format check and drops its advice, which is about local files. */
function recognized<T>(check: () => T | null): T {
  try {
    return check()!;
  } catch (error) {
    throw new Error((error as Error).message.split(";")[0]);
  }
}

/** Yields the lines of each chunk. `encoding` applies if there is no byte order mark. */
export async function* objectLines(body: Chunks, encoding: string | null): AsyncGenerator<readonly Line[]> {
  let { head, all } = await peek(body);
  if (recognized(() => isGzip(head, true))) {
    // The pipeline hands an error of either side to the reader.
    ({ head, all } = await peek(pipeline(Readable.from(all), createGunzip(), () => {})));
    recognized(() => isGzip(head, true));
  }
  const decoder = new LineDecoder(
    recognized(() => encodingOf(head, true, encoding)),
    0,
    new Uint8Array(),
  );
  for await (const chunk of all) {
    yield decoder.push(chunk);
    if (decoder.pendingBytes > lineBytesMax) throw new Error(`a line is longer than ${lineBytesMax} bytes`);
  }
  yield decoder.push(new Uint8Array(), true);
}
