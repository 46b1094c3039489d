// test: finds the programs that deploy/ci/helm.sh installs, and runs programs.
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";

const caches = process.env.XDG_CACHE_HOME ?? join(homedir(), ".cache");
const tools = process.env.OTTLA_TOOLS ?? join(caches, "ottla", "tools");

/** The path of a program from deploy/ci/helm.sh; null if it is missing. */
export function tool(name: string): string | null {
  const path = join(tools, name);
  return existsSync(join(tools, "installed.txt")) && existsSync(path) ? path : null;
}

export interface Ran {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export function run(
  program: string,
  args: readonly string[],
  options: { input?: string; env?: Readonly<Record<string, string>> } = {},
): Ran {
  const env = options.env === undefined ? process.env : { PATH: process.env.PATH, ...options.env };
  const { status, stdout, stderr, error } = spawnSync(program, args, {
    input: options.input ?? "",
    encoding: "utf8",
    timeout: 60_000,
    env,
    maxBuffer: 16 * 1024 * 1024,
  });
  if (error) throw error;
  return { status, stdout, stderr };
}

/** For programs with their own TMPDIR, which would otherwise compile the sources from scratch. */
export const compileCache = { NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE ?? "" };
