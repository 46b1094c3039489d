// test: runs a command in this process; returns its output and its exit code. Only one can run at a time.
import { Readable } from "node:stream";
import { main } from "../../../tools/cli/main.ts";

export interface MainEnd {
  readonly code: number;
  readonly out: string;
  readonly err: string;
  readonly raw: Buffer;
}

/**
 * `input` is the standard input. `isTerminal` makes standard output a terminal. Output that is not UTF-8 is
 * only in `raw`.
 */
export async function runMain(
  args: readonly string[],
  {
    input,
    isTerminal = false,
  }: { input?: Iterable<Uint8Array> | AsyncIterable<Uint8Array>; isTerminal?: boolean } = {},
): Promise<MainEnd> {
  const texts = { out: "", err: "" };
  const raw: Uint8Array[] = [];
  const wasTerminal = [process.stdout.isTTY, process.stderr.isTTY];
  const { stdout, stderr, exitCode } = process;
  const writes = { out: stdout.write, err: stderr.write };
  const stdin = Object.getOwnPropertyDescriptor(process, "stdin")!;
  const caught = (name: "out" | "err") =>
    ((chunk: Uint8Array | string, ...rest: unknown[]) => {
      texts[name] += typeof chunk === "string" ? chunk : Buffer.from(chunk).toString();
      if (name === "out") raw.push(Buffer.from(chunk as string));
      for (const done of rest) if (typeof done === "function") done();
      return true;
    }) as typeof stdout.write;
  stdout.isTTY = stderr.isTTY = isTerminal;
  stdout.write = caught("out");
  stderr.write = caught("err");
  if (input !== undefined) {
    const value = Readable.from(input, { objectMode: false });
    Object.defineProperty(process, "stdin", { configurable: true, value });
  }
  process.exitCode = 0;
  try {
    await main(args);
    return { code: Number(process.exitCode), ...texts, raw: Buffer.concat(raw) };
  } finally {
    process.exitCode = exitCode;
    [stdout.isTTY, stderr.isTTY] = wasTerminal as [boolean, boolean];
    stdout.write = writes.out;
    stderr.write = writes.err;
    Object.defineProperty(process, "stdin", stdin);
  }
}
