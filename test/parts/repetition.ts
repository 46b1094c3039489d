// test: runs vitest, and then once more for each failed file that may be repeated.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { root } from "../support/tidy/source-tree.ts";
import { appendEntry, isFailed, readResults, recordVariable } from "./results.ts";

const charactersOfStderr = 4_000;

export interface VitestRun {
  /** The folder with vitest's configuration. */
  readonly cwd: string;
  readonly args: readonly string[];
  /** The file for the results. Those of a second run go to a file beside it first. */
  readonly record: string;
}

export async function runAndRepeat(run: VitestRun, mayRepeat: (file: string) => boolean): Promise<void> {
  await runVitest(run, "");
  const failures = readResults(run.record).filter(isFailed);
  const files = [...new Set(failures.map(({ file }) => file))].filter(mayRepeat);
  for (const [index, file] of files.entries()) {
    console.log(`  running ${file} once more, alone`);
    const record = `${run.record}.${index}`;
    await runVitest({ cwd: run.cwd, args: [join(run.cwd, file)], record }, file);
    appendEntry(run.record, { file, repeated: readResults(record) });
  }
}

/** If vitest fails although no test did, for example because no file matches, that is a failure of `file`. */
async function runVitest({ cwd, args, record }: VitestRun, file: string): Promise<void> {
  const vitest = spawn(process.execPath, [join(root, "node_modules/vitest/vitest.mjs"), "run", ...args], {
    cwd,
    stdio: ["ignore", "inherit", "pipe"],
    env: { ...process.env, [recordVariable]: record },
  });
  const stop = (): boolean => vitest.kill();
  process.once("exit", stop);
  let stderr = "";
  vitest.stderr.on("data", (chunk) => (stderr = `${stderr}${chunk}`.slice(-charactersOfStderr)));
  const closed = once(vitest, "close");
  const [code, signal] = await once(vitest, "exit");
  process.off("exit", stop);
  // A process that a test has left behind may keep the pipe open.
  await Promise.race([closed, once(AbortSignal.timeout(1_000), "abort")]);
  vitest.stderr.destroy();
  const results = readResults(record);
  if (results.some(isFailed) && stderr !== "")
    console.log(`  the end of the tests' stderr:\n${stderr.trimEnd()}`);
  if (code === 0 ? results.length > 0 : code === 1 && results.some(isFailed)) return;
  const name = code === 0 ? "(vitest reported no tests)" : `(vitest ended with ${signal ?? code})`;
  appendEntry(record, { file, name, state: "failed", why: stderr });
}
