// Reads the counters of running brokers: allocated bytes from probe.ts, and system calls from /proc.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import type { Work } from "./figures.ts";

/** The environment in which brokers load the probe and put its socket into `folder`. */
export function probeEnvironment(folder: string): Record<string, string> {
  const probe = new URL(import.meta.url.endsWith(".ts") ? "./probe.ts" : "./probe.js", import.meta.url);
  return { NODE_OPTIONS: `--import=${probe.href}`, OTTLA_WORK_PROBES: folder };
}

interface Probe {
  pid: number;
  socket: Socket;
  lines: AsyncIterator<string>;
}

/** All figures are sums over the brokers. */
export class Counters implements Disposable {
  readonly #probes: Probe[] = [];

  static async open(folder: string, pids: readonly number[]): Promise<Counters> {
    const counters = new Counters();
    for (const pid of pids) {
      const socket = connect(join(folder, `${pid}.sock`));
      await once(socket, "connect");
      counters.#probes.push({ pid, socket, lines: createInterface(socket)[Symbol.asyncIterator]() });
    }
    return counters;
  }

  /** What the brokers did for `request`, including what follows the response, such as notifying followers. */
  async during(request: () => Promise<void>): Promise<Work> {
    const heapBytes = await this.#heapBytes();
    const before = await this.#callsAtRest();
    await request();
    const calls = (await this.#callsAtRest()) - before;
    return { calls, heapBytes: (await this.#heapBytes()) - heapBytes };
  }

  [Symbol.dispose](): void {
    for (const { socket } of this.#probes) socket.destroy();
  }

  async #heapBytes(): Promise<number> {
    const counts = this.#probes.map(async ({ pid, socket, lines }) => {
      socket.write("?");
      const line = await lines.next();
      if (line.done) throw new Error(`the broker with process id ${pid} ended during the measurement`);
      return Number(line.value);
    });
    return (await Promise.all(counts)).reduce((sum, bytes) => sum + bytes, 0);
  }

  /** Waits until every main thread sleeps. One that waits for a CPU does not, however busy the machine is. */
  async #callsAtRest(): Promise<number> {
    const isAsleep = ({ pid }: Probe): boolean =>
      !/\) [RD] /.test(readFileSync(`/proc/${pid}/task/${pid}/stat`, "utf8"));
    for (;;) {
      const calls = this.#calls();
      // An unchanged count shows that no broker woke another one between the checks.
      if (this.#probes.every(isAsleep) && this.#calls() === calls) return calls;
      await sleep(1);
    }
  }

  /** Linux counts the read and write calls of all threads, on files, sockets and event descriptors. */
  #calls(): number {
    let calls = 0;
    for (const { pid } of this.#probes) {
      const text = readFileSync(`/proc/${pid}/io`, "utf8");
      for (const [, count] of text.matchAll(/^sysc[rw]: (\d+)/gm)) calls += Number(count);
    }
    return calls;
  }
}
