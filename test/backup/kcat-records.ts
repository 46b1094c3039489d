// test: reads whole topics with kcat, so that a comparison does not depend on Ottla's client.
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { Site } from "../moving/shop.ts";

export interface KcatRecord {
  readonly partition: number;
  readonly offset: number;
  readonly key: string;
  /** The timestamp, the lengths of key and value (-1 for null), the headers and the value, in Latin-1. */
  readonly rest: string;
}

const field = "<field>";
const end = "<end of record>";

/** Sorted by partition and offset. kcat also checks each batch's CRC. */
export async function kcatRecords(
  { bootstrap }: Site,
  topic: string,
  isolation: "read_committed" | "read_uncommitted",
): Promise<KcatRecord[]> {
  const settings = [`isolation.level=${isolation}`, "check.crcs=true", "fetch.wait.max.ms=20"];
  const format = ["%p", "%o", "%k", "%T %K %S %h %s"].join(field) + end;
  const args = ["-C", "-e", "-q", "-b", bootstrap, "-t", topic, "-f", format];
  const options = { encoding: "latin1", timeout: 60_000, maxBuffer: 2 ** 28 } as const;
  const { stdout } = await promisify(execFile)(
    "kcat",
    [...args, ...settings.flatMap((one) => ["-X", one])],
    options,
  );
  return stdout
    .split(end)
    .slice(0, -1)
    .map((text) => text.split(field))
    .map(([partition, offset, key, rest]) => ({
      partition: Number(partition),
      offset: Number(offset),
      key: key!,
      rest: rest!,
    }))
    .sort((a, b) => a.partition - b.partition || a.offset - b.offset);
}
