// test: provokes stack traces from an installed package, and follows them to the sources.
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "./installed-project.ts";

/** One trace from the package's ES modules, and one from its CommonJS. */
export function tracesOfBadOption(name: string, cwd: string): string[] {
  const args = ["--enable-source-maps", "-e", `new (require("${name}").Producer)({})`];
  return [args, ["--no-experimental-require-module", ...args]].map(
    (all) => spawnSync(process.execPath, all, { cwd, encoding: "utf8" }).stderr,
  );
}

/** The line of this repository that the first frame names. */
export function lineAtTopOf(trace: string, name: string): string {
  const frame = /^ +at .*/m.exec(trace)?.[0] ?? "";
  const [, path, line] = new RegExp(`node_modules/${name}/(.+\\.ts):(\\d+)`).exec(frame) ?? [];
  if (path === undefined) throw new Error(`the first frame names no source file of ${name}:\n${trace}`);
  return readFileSync(join(root, path), "utf8").split("\n")[Number(line) - 1]!;
}
