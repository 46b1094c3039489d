// The console of `ottla dev`. It is `ottla console` in a child process, so `ottla dev` loads none of
// its code, and the cluster does not depend on it.
import { styleText } from "node:util";
import { portsInUse } from "../../../base/real/free-ports.ts";
import { typedCommand } from "../../../base/shell-command.ts";
import { ottlaCommand } from "../output/ottla-command.ts";
import { progress } from "../output/print.ts";
import { type StartedCommand, startCommand } from "./child-command.ts";
import { devDefaults } from "./ports.ts";

const portAboveBroker = 3;
/** Longer than the console waits for its own children. */
const graceMs = 12_000;
/** These are meant for another cluster, and would replace the login in the folder. */
const loginVariable = /^OTTLA_(COMMAND_CONFIG|TLS|USER|PASSWORD|SASL_MECHANISM|TOKEN_FILE)(_|$)/;

export interface DevConsoleOptions {
  readonly data: string;
  readonly firstPort: number;
  readonly connect: string | undefined;
}

export class DevConsole {
  readonly #child: StartedCommand;
  readonly #killed = new Set<unknown>();
  #hasLink = false;
  #isStopping = false;

  static async start(options: DevConsoleOptions): Promise<DevConsole> {
    const port = options.firstPort + portAboveBroker;
    const isFree = port <= 65_535 && (await portsInUse(devDefaults.host, [port])).length === 0;
    if (!isFree) progress(`port ${port} is not available, so the console uses another one`);
    return new DevConsole(options, isFree ? port : 0);
  }

  private constructor({ data, connect }: DevConsoleOptions, port: number) {
    const args = ["console", "--data", data, ...(connect === undefined ? [] : ["--connect", connect])];
    const variables = Object.entries(process.env).filter(([name]) => !loginVariable.test(name));
    this.#child = startCommand([...args, "--listen", `${devDefaults.host}:${port}`], {
      environment: Object.fromEntries(variables),
      graceMs,
      onMessage: (message) => this.#killed.add((message as { killedPid?: number }).killedPid),
      onOutput: (output) => this.#announce(output),
      // Its final error message is reported below.
      onErrorText: (text) => text.startsWith("ottla: ") || progress(text.trimEnd()),
    });
    void this.#child.ended.then(({ reason }) => {
      this.#killed.clear();
      if (this.#isStopping) return;
      progress(`the console ${this.#hasLink ? "has stopped" : "did not start"}: ${reason}`);
      const command = ottlaCommand(typedCommand(["console", "--data", data]));
      progress(`the cluster keeps running; start a console with: ${command}`);
    });
  }

  /** True if this process was killed from a page, and the console still runs. */
  hasKilled(pid: number): boolean {
    return this.#killed.has(pid);
  }

  stop(): Promise<void> {
    this.#isStopping = true;
    return this.#child.stop();
  }

  #announce(output: string): void {
    const link = /^console (\S+)\n/m.exec(output)?.[1];
    if (link === undefined || this.#hasLink) return;
    this.#hasLink = true;
    // Not through `progress`, which would show the escape codes as text.
    const styled = styleText(["bold", "cyan"], link, { stream: process.stderr });
    process.stderr.write(`\n  Open the console: ${styled}\n\n`);
  }
}
