// The speed of the CRC-32C that brokers and clients compute for every batch. Releases of the library differ
// severalfold. Node's zlib.crc32 uses another polynomial, and shows what the machine can do.
import { randomBytes } from "node:crypto";
import { createRequire } from "node:module";
import { crc32 } from "node:zlib";
import { realCodecs } from "../../base/real/codecs.ts";
import { type Bench, compareRows } from "./compare.ts";
import type { BenchRow, Measurement, RowHead } from "./measure/row.ts";

const library = "@node-rs/crc32";
const sizesKiB = [1, 16, 1_024];
const runMs = 150;

/** The library and its version, unless it cannot be loaded on this machine. */
export function checksumLibrary(): string {
  const require = createRequire(import.meta.url);
  try {
    require(library);
    return `${library} ${require(`${library}/package.json`).version}`;
  } catch {
    return "the JavaScript fallback";
  }
}

export function measureChecksum(bench: Bench): Promise<BenchRow[]> {
  const sides = [
    { name: "ottla", checksum: realCodecs.crc32c },
    { name: "zlib.crc32", checksum: crc32 },
  ] as const;
  const heads: Record<string, RowHead> = {};
  for (const size of sizesKiB)
    heads[size] = { name: `CRC-32C of ${size} KiB with ${checksumLibrary()}`, unit: "GB/s" };
  // Loads the library and compiles the loop.
  for (const { checksum } of sides) rateOf(checksum, 1);
  return compareRows(bench, sides, heads, async ({ checksum }) =>
    Object.fromEntries(sizesKiB.map((size) => [size, rateOf(checksum, size)])),
  );
}

function rateOf(checksum: (bytes: Uint8Array) => number, sizeKiB: number): Measurement {
  const bytes = randomBytes(sizeKiB * 1_024);
  const beganMs = performance.now();
  let calls = 0;
  // Reading the clock takes about as long as the checksum of 1 KiB.
  while (calls % 64 !== 0 || performance.now() - beganMs < runMs) {
    checksum(bytes);
    calls++;
  }
  return { value: (calls * bytes.length) / (performance.now() - beganMs) / 1e6 };
}
