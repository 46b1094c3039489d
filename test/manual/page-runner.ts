// test: follows a page of the manual block by block, as a reader would, in a project that has installed the
// packed package. CONTRIBUTING.md lists the kinds of block.
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { stripVTControlCharacters } from "node:util";
import type { ExpectStatic } from "vitest";
import { portsOf } from "../../tools/cli/launch/ports.ts";
import { type Block, commandsOf, contextOf, isRun } from "./pages.ts";

/** What the page's addresses and variables stand for in this run. */
export interface Surroundings {
  /** By the port that the manual uses. */
  readonly ports: ReadonlyMap<number, number>;
  /** Whether the test has already started brokers, in which case `ottla dev` is skipped. */
  readonly hasBrokers: boolean;
  readonly env: Readonly<Record<string, string>>;
  readonly sql?: (text: string) => Promise<unknown>;
}

const keepsRunning = /ottla connect run|^node server|--follow|ottla consume (?!.*--(max|to-))/;
/** Commands that run until Ctrl-C, each with what it prints once it works. */
const untilCtrlC: readonly (readonly [command: RegExp, works: RegExp])[] = [
  [/ottla console\b/, /^console https?:/m],
  [/ottla schemas serve\b/, /is ready at/],
  [/ottla watch\b(?!.*--once)/, /broker/],
  [/ottla streams top\b/, /0_0/],
  [/ottla demo traffic(?!.*--remove)/, /the flights are from/],
  [/^curl -sN/, /event: /],
];
const polling = { timeout: 90_000, interval: 200 };

const npx = `#!/bin/sh
case "$1" in node | ottla) exec "$@" ;; esac
exit 127
`;

/** Stands in for the command, and moves the default ports of servers to free ones. */
const ottla = `#!/bin/sh
case "$*" in
  *--listen*) ;;
  "connect run"*) set -- "$@" --listen "\${OTTLA_CONNECT_URL#http://}" ;;
  console* | "schemas serve"*) set -- "$@" --listen "127.0.0.1:$SPARE_PORT" ;;
esac
exec node node_modules/ottla/bin/ottla.mjs "$@"
`;

interface Command {
  readonly line: string;
  readonly kind: "command" | "program" | "background";
  readonly child: ChildProcess;
  readonly closed: Promise<unknown>;
  isClosed: boolean;
  stdout: string;
  /** Both stdout and stderr. */
  output: string;
}

export class PageRunner implements AsyncDisposable {
  readonly #folder: string;
  readonly #surroundings: Surroundings;
  /** The test's own, because pages run concurrently. */
  readonly #expect: ExpectStatic;
  readonly #commands: Command[] = [];
  /** The commands of the latest `sh` block. */
  #latest: Command[] = [];
  /** The `export` lines so far. */
  #exports = "";

  constructor(folder: string, surroundings: Surroundings, expect: ExpectStatic) {
    this.#expect = expect;
    this.#folder = folder;
    this.#surroundings = surroundings;
    for (const [name, script] of Object.entries({ npx, ottla })) {
      this.#save(`node_modules/.bin/${name}`, script);
      chmodSync(join(folder, "node_modules/.bin", name), 0o755);
    }
  }

  /** Everything that the commands have printed, for a test that has failed. */
  get transcript(): string {
    return this.#commands.map(({ line, output }) => `$ ${line}\n${output.slice(-3_000)}`).join("\n");
  }

  async follow(blocks: readonly Block[]): Promise<void> {
    for (const block of blocks.filter(isRun)) await this.#run(block, contextOf(block, blocks));
    this.#expectNoCrash();
  }

  async #run({ language, title, mode, line, text: original }: Block, context: string): Promise<void> {
    const text = this.#localize(title === null ? context + original : original);
    const isBackground = mode === "background";
    if (title !== null) this.#save(title, text);
    else if (language === "sql" && this.#surroundings.sql) await this.#surroundings.sql(text);
    else if (language === "text") await this.#expectOutput(text);
    else if (language === "ts" || language === "js") {
      await this.#runProgram(`line-${line}.m${language}`, text, isBackground);
    } else if (language === "sh") {
      const commands = commandsOf(text);
      const first = this.#commands.length;
      for (const [index, command] of commands.entries()) {
        await this.#execute(command, isBackground && index === commands.length - 1);
      }
      this.#latest = this.#commands.slice(first);
    } else throw new Error(`line ${line}: a ${language} block cannot be run; add title="FILE" or "fragment"`);
  }

  /** Unlike a command, a program gets no second attempt. */
  async #runProgram(file: string, text: string, isBackground: boolean): Promise<void> {
    this.#save(file, text);
    this.#latest = [];
    const command = this.#start(`node ${file}`, isBackground ? "background" : "program");
    if (isBackground) return;
    const hint = `${file} must end by itself, or be marked as "background"`;
    await this.#expect.poll(() => command.isClosed, { ...polling, message: hint }).toBe(true);
    this.#expect(command.child.exitCode, `${file}: ${command.output}`).toBe(0);
  }

  #expectNoCrash(): void {
    for (const { kind, line, child, output } of this.#commands) {
      if (kind === "background") this.#expect(child.exitCode ?? 0, `${line}: ${output}`).toBe(0);
    }
  }

  /** Replaces the page's machines, ports and folders with this test's own. */
  #localize(text: string): string {
    const { ports } = this.#surroundings;
    return text
      .replace(/\b\d{4}\b/g, (port) => String(ports.get(Number(port)) ?? port))
      .replace(/\b(?:[a-z]+-\d|[\w-]+\.example\.(?:com|org)|0\.0\.0\.0)(?=:\d{4})/g, "127.0.0.1")
      .replace(
        /--host broker-(\d) --port (\d+)/,
        (_, id, port) => `--port ${portsOf(Number(port), Number(id)).kafka}`,
      )
      .replace(/(?<=[ =])\/(?:tmp|var\/lib)\//g, `${this.#folder}/`);
  }

  #save(name: string, text: string): void {
    const path = join(this.#folder, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  }

  #start(line: string, kind: Command["kind"] = "command"): Command {
    // Under npm's user agent, commands suggest "npx ottla" instead of "ottla".
    const ofTheTests = /^(VITEST|NODE_OPTIONS|npm_config_user_agent)/;
    const inherited = Object.entries(process.env).filter(([name]) => !ofTheTests.test(name));
    const path = [join(this.#folder, "node_modules/.bin"), dirname(process.execPath), process.env.PATH];
    const env = { ...Object.fromEntries(inherited), ...this.#surroundings.env, PATH: path.join(":") };
    // In a process group of its own, so that all of a pipeline can be ended.
    const child = spawn("bash", ["-o", "pipefail", "-c", this.#exports + line], {
      cwd: this.#folder,
      env,
      detached: true,
      stdio: ["ignore", "pipe", "pipe"],
    });
    const closed = once(child, "close").then(() => {
      command.isClosed = true;
    });
    const command: Command = { line, kind, child, closed, isClosed: false, stdout: "", output: "" };
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding("utf8").on("data", (text: string) => {
        const plain = stripVTControlCharacters(text);
        command.output += plain;
        if (stream === child.stdout) command.stdout += plain;
      });
    }
    this.#commands.push(command);
    return command;
  }

  async #startBrokers(line: string): Promise<void> {
    const { ports, hasBrokers } = this.#surroundings;
    if (hasBrokers) return;
    const dev = this.#start(`${line.replace(/ +#.*/, "")} --port ${ports.get(9092)}`, "background");
    // Waiting for the port would not do: if another cluster took it first, the page would run against that.
    await this.#expect
      .poll(() => dev.isClosed || dev.stdout.includes("ready bootstrap="), polling)
      .toBe(true);
    this.#expect(dev.child.exitCode, dev.output).toBeNull();
  }

  /** Starts a command that does not end by itself, and waits until it has printed `works`. */
  async #startServer(line: string, works: RegExp): Promise<Command> {
    const command = this.#start(line);
    const state = (): string =>
      command.isClosed || works.test(command.output) ? "" : `${line} is not ready`;
    await this.#expect.poll(state, polling).toBe("");
    this.#expect(command.isClosed, `${line}: ${command.output}`).toBe(false);
    return command;
  }

  async #execute(line: string, isBackground: boolean): Promise<void> {
    if (line.startsWith("# Stop the broker")) {
      return await this.#end(this.#commands.findLast((one) => one.line.includes("broker join"))!, "SIGTERM");
    }
    if (line.startsWith("#")) return;
    if (line.startsWith("export ")) {
      this.#exports += `${line}\n`;
      return;
    }
    if (line.endsWith(" &")) return void this.#start(line.slice(0, -2), "background");
    if (line.includes("ottla broker join")) return void (await this.#startServer(line, /node started/));
    if (line.startsWith("npx ottla start")) {
      const listener = `PLAINTEXT://127.0.0.1:${this.#surroundings.ports.get(9092)}`;
      return void (await this.#startServer(`${line} --set listeners=${listener}`, /node started/));
    }
    const works = untilCtrlC.find(([command]) => command.test(line))?.[1];
    if (works !== undefined) return await this.#end(await this.#startServer(line, works), "SIGINT");
    if (/^npx ottla dev\b/.test(line)) return await this.#startBrokers(line);
    if (isBackground) return void this.#start(line, "background");
    if (!keepsRunning.test(line)) {
      // A reader types slowly, so what the command looks for is usually there by then.
      const succeeds = async (): Promise<string | null> => {
        const command = this.#start(line);
        await command.closed;
        const expected = Number(/# exits with (\d)$/.exec(line)?.[1] ?? (line.endsWith("# denied") ? 1 : 0));
        return command.child.exitCode === expected ? null : `${line}: ${command.output}`;
      };
      return await this.#expect.poll(succeeds, polling).toBeNull();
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
      .poll(() => command.output.includes(ready) || command.child.exitCode !== null, polling)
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
    if (command.kind === "program") {
      const whole = new RegExp(`^\\s*${pattern.source}\\s*$`);
      return this.#expect(command.stdout, command.line).toMatch(whole);
    }
    if (this.#latest.some((one) => pattern.test(one.output))) return;
    const output = async (): Promise<string> => {
      if (command.kind === "command" && command.isClosed && !pattern.test(command.output)) {
        command = this.#start(command.line);
        if (!keepsRunning.test(command.line)) await command.closed;
      }
      return command.output;
    };
    await this.#expect.poll(output, polling).toMatch(pattern);
  }

  async #end({ child, closed }: Command, signal: NodeJS.Signals): Promise<void> {
    if (child.exitCode === null && child.signalCode === null) process.kill(-child.pid!, signal);
    await closed;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#commands.map((command) => this.#end(command, "SIGKILL")));
  }
}
