// test: reads the GitHub workflows, and runs their steps as a runner would.
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { type Ran, root } from "../package/installed-project.ts";

const folder = join(root, ".github/workflows");

interface Job {
  readonly uses?: string;
  readonly needs?: string | readonly string[];
  readonly permissions?: Readonly<Record<string, string>>;
  readonly steps?: readonly object[];
}

export function jobsOf(file: string): Record<string, Job> {
  return parse(readFileSync(join(folder, file), "utf8")).jobs;
}

export const steps: readonly { id?: string; run?: string }[] = readdirSync(folder)
  .flatMap((file) => Object.values(jobsOf(file)))
  .flatMap((job) => job.steps ?? []);

export function scriptOf(id: string): string {
  return steps.find((step) => step.id === id)!.run!;
}

/** Lets git commit and tag whatever the user's own configuration says. */
const plainGit = {
  GIT_CONFIG_GLOBAL: "/dev/null",
  GIT_AUTHOR_NAME: "test",
  GIT_COMMITTER_NAME: "test",
  EMAIL: "test@example.com",
};

export function bash(script: string, cwd: string, variables: Record<string, string> = {}): Ran {
  const env = { ...process.env, ...plainGit, ...variables };
  const options = { cwd, env, encoding: "utf8", timeout: 600_000 } as const;
  const { status, stdout, stderr } = spawnSync("bash", ["--norc", "-eo", "pipefail", "-c", script], options);
  return { status, output: stdout + stderr };
}
