// test: finds Docker and the image, which it builds from this tree unless OTTLA_IMAGE names one. If
// something is missing, the container tests are skipped.
import { execFile, spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";

export const root = fileURLToPath(new URL("../..", import.meta.url));

const buildMs = 400_000;

export interface Docker {
  readonly image: string;
  /** What is missing to run containers; null if nothing. */
  readonly missing: string | null;
}

export interface Ran {
  readonly status: number | null;
  readonly output: string;
}

export function run(command: string, args: readonly string[], options: { timeoutMs?: number } = {}): Ran {
  const { timeoutMs = 60_000 } = options;
  const done = spawnSync(command, args, { cwd: root, encoding: "utf8", timeout: timeoutMs });
  return { status: done.status, output: `${done.stdout ?? ""}${done.stderr ?? ""}${done.error ?? ""}` };
}

export function docker(...args: string[]): string {
  const { status, output } = run("docker", args);
  if (status !== 0) throw new Error(`docker ${args.join(" ")} ended with ${status}: ${output}`);
  return output.trim();
}

function lastLine(output: string): string {
  return output.trimEnd().split("\n").at(-1) ?? "";
}

/** Called once in each test file, before its tests are defined. */
export async function findDocker(): Promise<Docker> {
  // The image of testcontainers' reaper may not be available, and the tests remove their containers.
  process.env.TESTCONTAINERS_RYUK_DISABLED ??= "true";
  const image = process.env.OTTLA_IMAGE || "ottla:test";
  const daemon = run("docker", ["version", "--format", "{{.Server.Version}}"], { timeoutMs: 20_000 });
  if (daemon.status !== 0) return { image, missing: "no Docker daemon answers" };
  if (process.env.OTTLA_IMAGE) {
    const found = run("docker", ["image", "inspect", "--format", "{{.Id}}", image]);
    return { image, missing: found.status === 0 ? null : `there is no image ${image} (OTTLA_IMAGE)` };
  }
  const problem = await build(image);
  if (problem !== null) return { image, missing: `the image could not be built: ${problem}` };
  process.env.OTTLA_IMAGE = image;
  return { image, missing: null };
}

/**
 * Returns the reason of a failure, or null. Asynchronous, so that the test runner gets responses meanwhile.
 */
function build(image: string): Promise<string | null> {
  const args = ["build", "-f", "deploy/Dockerfile", "-t", image, "."];
  return new Promise((resolve) => {
    execFile("docker", args, { cwd: root, timeout: buildMs, maxBuffer: 1e8 }, (error, stdout, stderr) =>
      resolve(error === null ? null : lastLine(`${stdout}${stderr}`)),
    );
  });
}

export interface Compose {
  /** The command and its first arguments. */
  readonly command: readonly string[];
  readonly missing: string | null;
}

/** `docker compose`, or the older `docker-compose`. */
export function findCompose(): Compose {
  if (run("docker", ["compose", "version"]).status === 0)
    return { command: ["docker", "compose"], missing: null };
  if (run("docker-compose", ["version"]).status === 0) return { command: ["docker-compose"], missing: null };
  return { command: [], missing: "neither docker compose nor docker-compose is there" };
}
