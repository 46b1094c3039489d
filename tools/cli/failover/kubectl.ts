// A running kubectl, with which lines are exchanged.
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { ClusterFailure } from "../usage-error.ts";

export class Kubectl {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #lines: AsyncIterator<string>;
  readonly #exitCode: Promise<number | null>;
  readonly #purpose: string;
  #errors = "";

  /** `purpose` continues "kubectl could not". */
  constructor(purpose: string, args: readonly string[]) {
    this.#purpose = purpose;
    // Ctrl-C must not reach it, because it is still needed to restore a broker.
    this.#child = spawn("kubectl", args, { detached: true, windowsHide: true });
    this.#child.on("error", ({ message }) => (this.#errors += `${message}; is kubectl on the PATH?`));
    this.#child.stderr.on("data", (text) => (this.#errors += text));
    // `read` reports that it has ended.
    this.#child.stdin.on("error", () => {});
    this.#lines = createInterface(this.#child.stdout)[Symbol.asyncIterator]();
    this.#exitCode = new Promise((resolve) => this.#child.once("close", resolve));
  }

  write(line: string): void {
    this.#child.stdin.write(`${line}\n`);
  }

  /** The next line. Rejects with ClusterFailure if kubectl ends without one. */
  async read(): Promise<string> {
    const { done, value } = await this.#lines.next();
    if (!done) return value;
    await this.#exitCode;
    throw new ClusterFailure(`kubectl could not ${this.#purpose}: ${this.#errors.trim()}`);
  }

  /** Closes its input, and waits for it to end. */
  async close(): Promise<void> {
    this.#child.stdin.end();
    await this.#exitCode;
  }
}
