// Runs `ottla watch`: draws several times a second on a terminal, or writes lines if there is none.
// It uses the alternate screen, so that the previous content comes back however the process ends.

import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import type { ReadStream, WriteStream } from "node:tty";
import { interruptedCode, signals } from "../launch/end-signals.ts";
import { timeText, waitText } from "../output/amounts.ts";
import { printed, printStyled, progress } from "../output/print.ts";
import { jsonText } from "../output/visible.ts";
import { ClusterFailure } from "../usage-error.ts";
import { Gatherer, type GatherOptions } from "./gather.ts";
import { newProblems } from "./observations.ts";
import { screenOf } from "./screen.ts";
import { painted } from "./spans.ts";
import type { ShownEvent, WatchState } from "./state.ts";

interface WatchOptions extends Omit<GatherOptions, "requestTimeoutMs"> {
  readonly once: boolean;
  readonly json: boolean;
  readonly plain: boolean;
}

const liveTimeoutMs = 1_000;
const onceTimeoutMs = 3_000;
const frameMs = 200;
const snapshotMs = 1_000;
const plainWidth = 120;
/** Canary waits of at least this length are printed. */
const longWaitMs = 250;

export async function watch(options: WatchOptions): Promise<void> {
  const requestTimeoutMs = options.once ? onceTimeoutMs : liveTimeoutMs;
  const gatherer = new Gatherer({ ...options, requestTimeoutMs });
  const signalled = Promise.race(signals.map((signal) => once(process, signal)));
  const isLive = !options.once && !options.json && !options.plain && process.stdout.isTTY;
  try {
    if (isLive) await drawScreens(gatherer, signalled);
    else if (
      !(await isDone(options.once ? pollForSnapshot(gatherer, options) : gatherer.poll(), signalled))
    ) {
      if (options.once) process.exitCode = interruptedCode;
    } else if (options.once) show(gatherer.state(), options);
    else if (options.json) await everySecond(signalled, () => writeJson(gatherer.state()));
    else await printLines(gatherer, signalled);
  } finally {
    await gatherer.close();
  }
}

/** False if a signal came first. A broker that does not answer must not delay the end. */
function isDone(work: Promise<void>, signalled: Promise<unknown>): Promise<boolean> {
  return Promise.race([work.then(() => true), signalled.then(() => false)]);
}

/** Collects the data for a single snapshot. Rejects with ClusterFailure if no broker answers. */
async function pollForSnapshot(gatherer: Gatherer, { connection }: WatchOptions): Promise<void> {
  const { bootstrap } = connection;
  await gatherer.poll();
  const { clusterId, problems, notes } = gatherer.state();
  const why = [...problems, ...notes].join("; ");
  if (clusterId === null)
    throw new ClusterFailure(`no cluster to show at ${bootstrap}: ${why}; check --bootstrap`);
  // The first poll may have found only the addresses, and rates need two polls.
  // The second read joins a request that still hangs, so a frozen broker costs one timeout.
  await Promise.race([gatherer.readHttp(), pause(snapshotMs)]);
  await pause(snapshotMs);
  await gatherer.readHttp();
}

function show(state: WatchState, { json }: WatchOptions): void {
  if (json) return void writeJson(state);
  const width = process.stdout.isTTY ? process.stdout.columns : plainWidth;
  for (const line of screenOf(state, { width, height: null }, zone(state.atMs)))
    printStyled(painted(line, hasColours()).trimEnd());
}

function writeJson(state: WatchState): Promise<boolean> {
  return printed(jsonText(state));
}

/** https://no-color.org */
function hasColours(): boolean {
  return process.stdout.isTTY === true && !process.env.NO_COLOR;
}

/** Minutes east of UTC. */
function zone(atMs: number): number {
  return -new Date(atMs).getTimezoneOffset();
}

async function drawScreens(gatherer: Gatherer, signalled: Promise<unknown>): Promise<void> {
  const terminal = new Terminal(process.stdout, process.stdin.isTTY ? process.stdin : null);
  const draw = (): void => {
    const state = gatherer.state();
    const lines = screenOf(state, terminal.size, zone(state.atMs));
    terminal.draw(lines.map((line) => painted(line, hasColours())));
  };
  const quit = new Promise<void>((resolve) => terminal.open({ quit: resolve, resize: draw }));
  const timer = setInterval(draw, frameMs);
  try {
    draw();
    void gatherer.poll();
    await Promise.race([signalled, quit]);
  } finally {
    clearInterval(timer);
    terminal.restore();
  }
}

/** Ends when `work` returns false, because the output was closed. */
async function everySecond(signalled: Promise<unknown>, work: () => Promise<boolean>): Promise<void> {
  let isOver = false;
  void signalled.then(() => {
    isOver = true;
  });
  while (!isOver && (await work())) await Promise.race([pause(snapshotMs), signalled]);
}

async function printLines(gatherer: Gatherer, signalled: Promise<unknown>): Promise<void> {
  let longest = 0;
  let isCanaryShown = false;
  // Printed once: without them the output would just stay empty.
  let { notes } = gatherer.state();
  let problems: readonly string[] = [];
  await everySecond(signalled, async () => {
    const state = gatherer.state();
    for (const text of newProblems(problems, state.problems)) progress(`ottla: ${text}`);
    problems = state.problems;
    const lines = [...notes, ...gatherer.events.takeNew().map(eventLine)];
    notes = [];
    if (state.canary !== null && !isCanaryShown) {
      isCanaryShown = true;
      lines.unshift(`canary: writes to ${state.canary.topic}, acks=all; disable with --no-canary`);
    }
    const wait = state.canary?.longest;
    if (wait != null && wait.ms > longest && wait.ms >= longWaitMs) {
      longest = wait.ms;
      lines.push(
        `${timeText(wait.endedMs, zone(wait.endedMs))}  canary: a record waited ${waitText(wait.ms)}`,
      );
    }
    return lines.length === 0 || (await printed(lines.join("\n")));
  });
}

function eventLine({ wallMs, node, text }: ShownEvent): string {
  return painted([{ text: `${timeText(wallMs, zone(wallMs))}  ${node}  ${text}`, style: "plain" }], false);
}

/** Does not keep the process alive. */
function pause(ms: number): Promise<void> {
  return sleep(ms, undefined, { ref: false });
}

const enter = "\u001b[?1049h\u001b[?25l";
const leave = "\u001b[?25h\u001b[?1049l";
/** Synchronized output: the terminal shows the frame at once. Other terminals ignore the sequence. */
const frameBegin = "\u001b[?2026h\u001b[H";
const frameEnd = "\u001b[J\u001b[?2026l";
const lineEnd = "\u001b[K";
const ctrlC = "\u0003";

export class Terminal {
  readonly #output: WriteStream;
  readonly #input: ReadStream | null;
  readonly #onExit = (): void => this.restore();
  #isOpen = false;

  constructor(output: WriteStream, input: ReadStream | null) {
    this.#output = output;
    this.#input = input;
  }

  get size(): { width: number; height: number } {
    return { width: this.#output.columns || 80, height: this.#output.rows || 24 };
  }

  /** `quit` is called for q and Ctrl-C, `resize` when the screen must be drawn again. */
  open(on: { quit: () => void; resize: () => void }): void {
    this.#isOpen = true;
    process.once("exit", this.#onExit);
    this.#output.write(enter);
    this.#output.on("resize", on.resize);
    if (this.#input === null) return;
    this.#input.setRawMode(true);
    this.#input.setEncoding("utf8");
    this.#input.on("data", (keys: string) => {
      if (keys.includes("q") || keys.includes(ctrlC)) on.quit();
    });
    this.#input.resume();
  }

  draw(lines: readonly string[]): void {
    // If the terminal has not taken the last frame, this one is skipped.
    if (!this.#isOpen || this.#output.writableNeedDrain) return;
    this.#output.write(`${frameBegin}${lines.join(`${lineEnd}\r\n`)}${lineEnd}${frameEnd}`);
  }

  restore(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    process.removeListener("exit", this.#onExit);
    this.#output.write(leave);
    if (this.#input === null) return;
    this.#input.setRawMode(false);
    this.#input.pause();
  }
}
