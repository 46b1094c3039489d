// An `ottla` command as a child of another one. It has an IPC channel to its parent, and gets
// SIGTERM when that channel closes, so it also ends after kill -9 of the parent.
import { spawn } from "node:child_process";
import { launcher } from "./broker-process.ts";
import { childCommandMark } from "./end-signals.ts";

export interface ChildOptions {
  readonly environment: NodeJS.ProcessEnv;
  /** Time between SIGTERM and SIGKILL. */
  readonly graceMs: number;
  readonly onMessage?: ((message: unknown) => void) | undefined;
  /** Receives the whole standard output so far. */
  readonly onOutput?: (output: string) => void;
  readonly onErrorText?: (text: string) => void;
}

export interface StartedCommand {
  readonly pid: number;
  /** Never rejects. `reason` is the command's error message, or else how it ended. */
  readonly ended: Promise<{ code: number | null; output: string; reason: string }>;
  stop(): Promise<void>;
}

const outputLengthMax = 16 * 2 ** 20;
const errorsLengthMax = 4_096;

export function startCommand(args: readonly string[], options: ChildOptions): StartedCommand {
  const child = spawn(process.execPath, [launcher, ...args], {
    stdio: ["ignore", "pipe", "pipe", "ipc"],
    // Ctrl-C reaches only the parent, which stops the child. A second signal would cut its cleanup short.
    detached: true,
    windowsHide: true,
    env: { ...options.environment, OTTLA_CHILD: childCommandMark },
  });
  let output = "";
  let errors = "";
  child.stdout?.setEncoding("utf8").on("data", (text: string) => {
    if (output.length < outputLengthMax) output += text;
    options.onOutput?.(output);
  });
  child.stderr?.setEncoding("utf8").on("data", (text: string) => {
    errors = (errors + text).slice(-errorsLengthMax);
    options.onErrorText?.(text);
  });
  child.on("message", (message) => options.onMessage?.(message));
  const ended: StartedCommand["ended"] = new Promise((resolve) => {
    child.on("error", (error) => resolve({ code: 1, output, reason: error.message }));
    child.once("close", (code, signal) => {
      const message = /^ottla: (.*)/ms.exec(errors)?.[1]?.trim();
      resolve({ code, output, reason: message ?? `it ended with ${signal ?? `exit code ${code}`}` });
    });
  });
  const stop = async (): Promise<void> => {
    child.kill("SIGTERM");
    const timer = setTimeout(() => child.kill("SIGKILL"), options.graceMs);
    await ended;
    clearTimeout(timer);
  };
  let stopped: Promise<void> | undefined;
  return { pid: child.pid ?? 0, ended, stop: () => (stopped ??= stop()) };
}

/** Does nothing unless `startCommand` has started this process. */
export function sendToParent(message: object): void {
  // The callback takes the error if the parent has just ended.
  if (process.env.OTTLA_CHILD === childCommandMark && process.connected) process.send!(message, () => {});
}
