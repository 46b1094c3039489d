// The child processes and temporary folders of a benchmark. An interrupted benchmark exits without
// unwinding, so both are also cleaned up when this process exits.
import { type ChildProcess, fork } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { interruption } from "./interruption.ts";
import { residentMiBOf } from "./measure/machine.ts";

/** A folder that is removed on disposal. */
export function scratchFolder(within: string, prefix: string): { path: string } & Disposable {
  const path = mkdtempSync(join(resolve(within), prefix));
  const remove = (): void => {
    process.off("exit", remove);
    // A process that was just killed can still be writing.
    rmSync(path, { recursive: true, force: true, maxRetries: 10, retryDelay: 20 });
  };
  process.once("exit", remove);
  return { path, [Symbol.dispose]: remove };
}

const running = new Set<ChildProcess>();
process.prependOnceListener("exit", () => {
  for (const child of running) child.kill("SIGKILL");
});

/** A process that is killed on disposal. It reports a failure with the message `{ failed: reason }`. */
export class Child<Message extends object = never> implements AsyncDisposable {
  readonly process: ChildProcess;
  /** Aborted, with an error as its reason, once the process has failed or ended. */
  readonly ended: AbortSignal;
  readonly #exited = Promise.withResolvers<void>();

  /** `name` is used in error messages. */
  constructor(name: string, child: ChildProcess) {
    const end = new AbortController();
    const onExit = (reason: string): void => {
      running.delete(child);
      end.abort(new Error(`${name} ${reason}`));
      this.#exited.resolve();
    };
    this.process = child;
    this.ended = end.signal;
    running.add(child);
    child.once("exit", (code, signal) => onExit(`exited with ${signal ?? code}`));
    // An interrupted process reports an error at once, although it may still write. Only its exit counts.
    child.on("error", (error) => child.pid === undefined && onExit(`did not start: ${error.message}`));
    child.on("message", (message: object) => {
      if ("failed" in message) end.abort(new Error(`${name} failed: ${message.failed}`));
    });
  }

  /** Runs a program of the benchmark. Ctrl-C sends it SIGTERM. */
  static fork<Message extends object>(
    name: string,
    main: string,
    onMessage: (message: Message) => void = () => {},
  ): Child<Message> {
    const child = fork(main, { stdio: ["ignore", "inherit", "inherit", "ipc"], signal: interruption });
    return new Child(name, child.on("message", onMessage));
  }

  get mebibytes(): number {
    return residentMiBOf(this.process.pid!);
  }

  send(message: object | string): void {
    if (this.process.connected) this.process.send(message);
  }

  /** Resolves with the next message that `isWanted` accepts. Rejects if the process fails or ends first. */
  async next<Wanted extends Message>(isWanted: (message: Message) => message is Wanted): Promise<Wanted> {
    this.ended.throwIfAborted();
    const { promise, resolve, reject } = Promise.withResolvers<Wanted>();
    const onMessage = (message: Message): void => void (isWanted(message) && resolve(message));
    const onEnd = (): void => reject(this.ended.reason);
    this.process.on("message", onMessage);
    this.ended.addEventListener("abort", onEnd);
    return await promise.finally(() => {
      this.process.off("message", onMessage);
      this.ended.removeEventListener("abort", onEnd);
    });
  }

  /** Resolves when the process has ended. */
  stop(signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    this.process.kill(signal);
    return this.#exited.promise;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}
