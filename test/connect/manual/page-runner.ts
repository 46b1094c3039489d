// test: follows a page of the manual as a reader would, block by block, in a project that has the packed
// package.
//
//   a block with title="FILE"   is saved under that name
//   sql                         is run as the database's administrator
//   sh                          is run command by command; one that does not end keeps running
//   text                        is the output of the command before it; … stands for anything
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { stripVTControlCharacters } from "node:util";
import type { ExpectStatic } from "vitest";

export interface Block {
  readonly language: string;
  readonly title: string | null;
  readonly text: string;
}

export function blocksOf(page: string): Block[] {
  const found = page.matchAll(/^```(\w*)(?: title="([^"]+)")?\n([\s\S]*?)^```$/gm);
  return [...found].map(([, language = "", title = null, text = ""]) => ({ language, title, text }));
}

/** What the page's addresses and variables stand for in this run. */
export interface Surroundings {
  /** By the port that the manual uses. */
  readonly ports: ReadonlyMap<number, number>;
  readonly env: Readonly<Record<string, string>>;
  readonly sql: (text: string) => Promise<unknown>;
}

const keepsRunning = /ottla connect run|^node server|--follow|ottla consume (?!.*--max)/;
const patience = { timeout: 90_000, interval: 200 };

/** Stands in for npx, and moves a worker's default port to a free one. */
const npx = `#!/bin/sh
[ "$1" = ottla ] || exit 127
shift
case "$*" in
  *--listen*) ;;
  "connect run"*) set -- "$@" --listen "\${OTTLA_CONNECT_URL#http://}" ;;
esac
exec node node_modules/ottla/bin/ottla.mjs "$@"
`;

interface Command {
  readonly line: string;
  readonly child: ChildProcess;
  readonly closed: Promise<unknown>;
  output: string;
}

export class PageRunner implements AsyncDisposable {
  readonly #folder: string;
  readonly #surroundings: Surroundings;
  /** The test's own, because pages run concurrently. */
  readonly #expect: ExpectStatic;
  readonly #commands: Command[] = [];

  constructor(folder: string, surroundings: Surroundings, expect: ExpectStatic) {
    this.#expect = expect;
    this.#folder = folder;
    this.#surroundings = surroundings;
    this.#save("node_modules/.bin/npx", npx);
    chmodSync(join(folder, "node_modules/.bin/npx"), 0o755);
  }

  /** Everything that the commands have printed, for a test that has failed. */
  get transcript(): string {
    return this.#commands.map(({ line, output }) => `$ ${line}\n${output.slice(-3_000)}`).join("\n");
  }

  async run({ language, title, text: original }: Block): Promise<void> {
    const text = this.#withPorts(original);
    if (title !== null) this.#save(title, text);
    else if (language === "sql") await this.#surroundings.sql(text);
    else if (language === "text") await this.#expectOutput(text);
    else if (language === "sh")
      for (const line of text.trimEnd().split(/(?<!\\)\n/)) await this.#execute(line);
    else throw new Error(`this block is neither a file with a title, nor sql, sh or text:\n${text}`);
  }

  #withPorts(text: string): string {
    const { ports } = this.#surroundings;
    return text.replace(/\b\d{4}\b/g, (port) => String(ports.get(Number(port)) ?? port));
  }

  #save(name: string, text: string): void {
    const path = join(this.#folder, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  }

  #start(line: string): Command {
    const inherited = Object.entries(process.env).filter(([name]) => !/^(VITEST|NODE_OPTIONS)/.test(name));
    const path = [join(this.#folder, "node_modules/.bin"), dirname(process.execPath), process.env.PATH];
    const env = { ...Object.fromEntries(inherited), ...this.#surroundings.env, PATH: path.join(":") };
    // In a process group of its own, so that all of a pipeline can be ended.
    const child = spawn("bash", ["-o", "pipefail", "-c", line], {
      cwd: this.#folder,
      env,
      detached: true,
      stdio: ["ignore", "pipe", "pipe"],
    });
    const command = { line, child, closed: once(child, "close"), output: "" };
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding("utf8").on("data", (text: string) => {
        command.output += stripVTControlCharacters(text);
      });
    }
    this.#commands.push(command);
    return command;
  }

  async #execute(line: string): Promise<void> {
    // The test has started the brokers.
    if (/^npx ottla dev\b/.test(line)) return;
    if (!keepsRunning.test(line)) {
      // A reader types slowly, so what the command looks for is usually there by then.
      const succeeds = async (): Promise<string | null> => {
        const command = this.#start(line);
        await command.closed;
        return command.child.exitCode === 0 ? null : `${line}: ${command.output}`;
      };
      return await this.#expect.poll(succeeds, patience).toBeNull();
    }
    if (line.includes("connect run") && !line.includes("--listen")) {
      // The reader ends the page's earlier worker with Ctrl-C.
      for (const earlier of this.#commands) {
        if (/connect run(?!.*--listen)/.test(earlier.line)) await this.#end(earlier, "SIGINT");
      }
    }
    const command = this.#start(line);
    if (!line.includes("connect run")) return;
    const ready = /\.(json|properties)\b/.test(line.replace(/--worker \S+/, "")) ? "is running" : "is ready";
    await this.#expect
      .poll(() => command.output.includes(ready) || command.child.exitCode !== null, patience)
      .toBe(true);
    this.#expect(command.child.exitCode, command.output).toBeNull();
  }

  async #expectOutput(text: string): Promise<void> {
    const lines = text.trimEnd().split("\n");
    const escaped = lines.map((line) =>
      line
        .trim()
        .split("…")
        .map((part) => part.split(/ +/).map(RegExp.escape).join(" +"))
        .join(".*"),
    );
    const pattern = new RegExp(escaped.join(" *\\r?\\n *"));
    let command = this.#commands.at(-1)!;
    const output = async (): Promise<string> => {
      if (command.child.exitCode !== null && !pattern.test(command.output)) {
        command = this.#start(command.line);
        if (!keepsRunning.test(command.line)) await command.closed;
      }
      return command.output;
    };
    await this.#expect.poll(output, patience).toMatch(pattern);
  }

  async #end({ child, closed }: Command, signal: NodeJS.Signals): Promise<void> {
    if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid!, signal);
    await closed;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#commands.map((command) => this.#end(command, "SIGKILL")));
  }
}
