// test: workers of Connect as processes, which can be killed and started again.

import { type ChildProcess, spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { freePort } from "../../../base/real/free-ports.ts";
import { until } from "../../support/until.ts";

const command = fileURLToPath(new URL("../../../bin/ottla.mjs", import.meta.url));

export class Workers implements AsyncDisposable {
  readonly #args: readonly string[];
  readonly #running = new Map<number, ChildProcess>();
  /** What the workers have written since their start, by port. */
  readonly output = new Map<number, string>();

  /** `launcher` is the `bin/ottla.mjs` of the release to run. */
  constructor(bootstrap: string, args: readonly string[], launcher = command) {
    this.#args = [launcher, "connect", "run", "--bootstrap", bootstrap, ...args];
  }

  get ports(): number[] {
    return [...this.#running.keys()];
  }

  /** Resolves with the port when the worker answers. */
  async start(port?: number): Promise<number> {
    const own = port ?? (await freePort());
    const child = spawn(process.execPath, [...this.#args, "--listen", `127.0.0.1:${own}`], {
      env: { ...process.env, OTTLA_CHILD: "1" },
      stdio: ["ignore", "pipe", "pipe"],
    });
    this.#running.set(own, child);
    const keep = (chunk: Buffer): void => void this.output.set(own, (this.output.get(own) ?? "") + chunk);
    child.stdout.on("data", keep);
    child.stderr.on("data", keep);
    const state = (): string => this.output.get(own) ?? "";
    const isHealthy = async () => {
      if (child.exitCode !== null || child.signalCode !== null)
        throw new Error(`the worker has ended: ${state()}`);
      return (await fetch(`http://127.0.0.1:${own}/health`).catch(() => null))?.status === 200;
    };
    await until("the worker is healthy", isHealthy, { state, timeoutMs: 120_000 });
    return own;
  }

  async end(port: number, signal: NodeJS.Signals): Promise<void> {
    const child = this.#running.get(port);
    this.#running.delete(port);
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const ended = new Promise((resolve) => child.once("exit", resolve));
    child.kill(signal);
    await ended;
  }

  /** Asks any worker that answers. */
  async request(method: string, path: string, body?: unknown): Promise<{ status: number; body: unknown }> {
    for (;;) {
      for (const port of this.ports) {
        const headers = { "content-type": "application/json" };
        const init = { method, headers, ...(body === undefined ? {} : { body: JSON.stringify(body) }) };
        const response = await fetch(`http://127.0.0.1:${port}${path}`, init).catch(() => null);
        // A rebalance is under way, or the worker has just been killed.
        if (response === null || response.status === 409 || response.status >= 500) continue;
        const text = await response.text();
        return { status: response.status, body: text === "" ? null : JSON.parse(text) };
      }
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
  }

  async create(name: string, config: Readonly<Record<string, unknown>>): Promise<void> {
    const { status, body } = await this.request("PUT", `/connectors/${name}/config`, config);
    if (status >= 300) throw new Error(`${name}: ${JSON.stringify(body)}`);
  }

  /** The last lines of all workers, for a test that has failed. */
  get lastLines(): string {
    return [...this.output].map(([port, text]) => `${port}:\n${text.slice(-2_000)}`).join("\n");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.ports.map((port) => this.end(port, "SIGKILL")));
  }
}
