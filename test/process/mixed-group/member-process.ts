// test: a group member in a process of its own, so that it can be killed. A `LineReader` turns the lines
// that the process prints into events. The process ends when its input is closed, so that it does not
// outlive the test.
import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { Assignment, GroupMember, ProcessedRecord, Subscription } from "./group-member.ts";

export type MemberEvent =
  | ({ readonly kind: "record" } & ProcessedRecord)
  | ({ readonly kind: "assigned" } & Assignment)
  | { readonly kind: "revoked" }
  | { readonly kind: "request"; readonly api: string; readonly version: number }
  | { readonly kind: "noise" };

/** Returns null for a line without an event. */
export type LineReader = (line: string) => MemberEvent | null;

export interface MemberCommand {
  readonly command: string;
  readonly args: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly readLine: LineReader;
  /** For a client whose threads write into each other's lines: returns the line to read instead. */
  readonly repairStderr?: (line: string) => string;
  /** True: it leaves at SIGTERM. False: when its input is closed. */
  readonly stopsAtSignal: boolean;
}

const stopTimeoutMs = 20_000;
const linesKept = 60;

export class MemberProcess implements GroupMember {
  readonly name: string;
  readonly requests = new Set<string>();
  onRecord: (record: ProcessedRecord) => void = () => {};
  onAssignment: (assignment: Assignment) => void = () => {};
  readonly #command: (subscription: Subscription) => MemberCommand;
  #child: ChildProcess | null = null;
  #stopsAtSignal = false;
  #assignment: Assignment | null = null;
  #ended: Promise<void> = Promise.resolve();
  readonly #lines: string[] = [];
  readonly #noise: string[] = [];

  constructor(name: string, command: (subscription: Subscription) => MemberCommand) {
    this.name = name;
    this.#command = command;
  }

  start(subscription: Subscription): void {
    const { command, args, environment, readLine, repairStderr, stopsAtSignal } = this.#command(subscription);
    this.#stopsAtSignal = stopsAtSignal;
    const child = spawn(command, args, { env: { ...process.env, ...environment } });
    this.#child = child;
    // "close" comes after all output was read.
    this.#ended = new Promise((resolve) => {
      child.once("close", () => resolve());
      child.once("error", (error) => {
        keep(this.#lines, error.message);
        resolve();
      });
    });
    child.stdin.on("error", () => {});
    createInterface({ input: child.stdout }).on("line", (line) => this.#onLine(line, readLine));
    createInterface({ input: child.stderr }).on("line", (line) =>
      this.#onLine(repairStderr?.(line) ?? line, readLine),
    );
  }

  #onLine(line: string, readLine: LineReader): void {
    const event = readLine(line);
    switch (event?.kind) {
      case "record":
        this.onRecord(event);
        return;
      case "assigned":
        this.#assignment = event;
        this.onAssignment(event);
        break;
      case "revoked":
        this.#assignment = null;
        break;
      case "request":
        this.requests.add(`${event.api} ${event.version}`);
        keep(this.#noise, line);
        return;
      case "noise":
        keep(this.#noise, line);
        return;
      default:
    }
    keep(this.#lines, line);
  }

  lastOutput(): string {
    return [...this.#lines, "debug output:", ...this.#noise].join("\n");
  }

  assignment(): Assignment | null {
    return this.#assignment;
  }

  async stop(): Promise<void> {
    if (this.#child === null) return;
    if (this.#stopsAtSignal) this.#child.kill("SIGTERM");
    else this.#child.stdin?.end();
    const timer = setTimeout(() => this.#child?.kill("SIGKILL"), stopTimeoutMs);
    await this.#ended;
    clearTimeout(timer);
    this.#assignment = null;
    if (this.#child.signalCode !== "SIGKILL") return;
    throw new Error(`${this.name} did not leave within ${stopTimeoutMs} ms; output:\n${this.lastOutput()}`);
  }

  pause(): void {
    this.#child?.kill("SIGSTOP");
  }

  resume(): void {
    this.#child?.kill("SIGCONT");
  }

  async kill(): Promise<void> {
    this.#child?.kill("SIGKILL");
    await this.#ended;
    this.#child = null;
    this.#assignment = null;
  }
}

function keep(lines: string[], line: string): void {
  lines.push(line);
  if (lines.length > linesKept) lines.shift();
}

/** For child processes that print one event as JSON in each line. */
export function readJsonLine(line: string): MemberEvent | null {
  if (!line.startsWith('{"kind":')) return null;
  return JSON.parse(line) as MemberEvent;
}
