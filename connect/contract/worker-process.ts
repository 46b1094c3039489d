// A worker with one connector, in a process of its own so that the contract suite can kill it.
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import type { Config } from "../options.ts";

const outputMax = 6_000;

/** The built package has its modules one folder deeper than a clone. */
function ottlaScript(): string {
  const paths = ["../../bin/ottla.mjs", "../../../bin/ottla.mjs"];
  return paths.map((path) => fileURLToPath(new URL(path, import.meta.url))).find(existsSync)!;
}

interface Status {
  readonly connector?: { readonly state: string };
  readonly tasks?: readonly { readonly state: string; readonly trace?: string }[];
}

export class WorkerProcess implements AsyncDisposable {
  /** The end of what the worker has printed, across restarts. */
  output = "";
  readonly #folder = mkdtempSync(join(tmpdir(), "ottla-contract-"));
  readonly #args: readonly string[];
  readonly #name: string;
  #child: ChildProcess | null = null;
  #url: string | null = null;

  constructor(bootstrap: string, name: string, config: Config, settings: Config) {
    const file = join(this.#folder, "connector.json");
    const type = config["connector.class"] ?? "";
    const absolute = type.startsWith(".") ? resolve(type) : type;
    writeFileSync(file, JSON.stringify({ ...config, name, "connector.class": absolute }));
    this.#name = name;
    this.#args = [
      ...[ottlaScript(), "connect", "run", file, "--bootstrap", bootstrap, "--listen", "127.0.0.1:0"],
      ...Object.entries(settings).flatMap(([setting, value]) => ["--set", `${setting}=${value}`]),
    ];
  }

  start(): void {
    const child = spawn(process.execPath, this.#args, { stdio: ["ignore", "pipe", "pipe"] });
    this.#child = child;
    this.#url = null;
    let beginning = "";
    const keep = (text: string): void => {
      this.output = (this.output + text).slice(-outputMax);
      if (this.#url !== null) return;
      beginning += text;
      this.#url = /worker is ready: (http:\/\/127\.0\.0\.1:\d+)\D/.exec(beginning)?.[1] ?? null;
    };
    for (const stream of [child.stdout, child.stderr]) stream.setEncoding("utf8").on("data", keep);
  }

  get hasExited(): boolean {
    return this.#child !== null && (this.#child.exitCode !== null || this.#child.signalCode !== null);
  }

  async end(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    const child = this.hasExited ? null : this.#child;
    this.#child = null;
    if (child === null) return;
    const closed = once(child, "exit");
    child.kill(signal);
    await closed;
  }

  /** Empty while the worker is starting. */
  async status(): Promise<Status> {
    const response = await this.#request("GET", "status").catch(() => null);
    return response === null ? {} : (JSON.parse(response) as Status);
  }

  async command(name: "stop" | "pause" | "resume" | "restart" | "reset"): Promise<void> {
    if (name === "restart") await this.#request("POST", "restart?includeTasks=true");
    else if (name === "reset") await this.#request("DELETE", "offsets");
    else await this.#request("PUT", name);
  }

  async #request(method: string, path: string): Promise<string> {
    const url = `${this.#url}/connectors/${encodeURIComponent(this.#name)}/${path}`;
    const response = await fetch(url, { method, signal: AbortSignal.timeout(60_000) });
    const text = await response.text();
    if (!response.ok) throw new Error(`${method} ${path} returned ${response.status}: ${text}`);
    return text;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.end("SIGKILL");
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
