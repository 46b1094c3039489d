// test: Java producers that number their records, and Java and kcat consumers that must get each committed
// record once and in order. Writers.java describes the records.
import { Program, runJava } from "./programs.ts";

const valueBytes = "1000";

/** By "PARTITION WRITER": the number of committed records. */
export type Counts = Map<string, number>;

export class Writers implements AsyncDisposable {
  /** Of committed values. */
  bytes = 0;
  abortedRecords = 0;
  readonly program: Program;
  readonly #counts: Counts = new Map();

  constructor(bootstrap: string, topic: string, bytesPerSecond: number) {
    this.program = runJava(new URL("Writers.java", import.meta.url), [bootstrap, topic, `${bytesPerSecond}`]);
    this.program.lines.on("line", (line) => {
      const [kind, first, second, third] = line.split(" ");
      if (kind === "bytes") this.bytes = Math.max(this.bytes, Number(first));
      if (kind === "aborted") this.abortedRecords = Number(first);
      if (kind === "count" && third !== "0") this.#counts.set(`${first} ${second}`, Number(third));
    });
  }

  /** Throws if the program has ended. */
  async hasWritten(bytes: number): Promise<boolean> {
    if (this.program.process.exitCode !== null) await this.program.ended;
    return this.bytes >= bytes;
  }

  async stop(): Promise<Counts> {
    this.program.process.stdin.end();
    await this.program.ended;
    return this.#counts;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.program[Symbol.asyncDispose]();
  }
}

/** Both clients fail instead of resetting their offsets. */
const programs = {
  Java: (bootstrap: string, topic: string) =>
    runJava(new URL("Reader.java", import.meta.url), [bootstrap, topic]),
  kcat(bootstrap: string, topic: string) {
    const settings = ["isolation.level=read_committed", "auto.offset.reset=error", "check.crcs=true"];
    const args = ["-C", "-e", "-q", "-b", bootstrap, "-t", topic, "-o", "beginning", "-f", "%p %k %S\n"];
    return new Program("kcat", "kcat", [...args, ...settings.flatMap((one) => ["-X", one])]);
  },
};

/** Reads a topic from the start to the end. */
export class Reader implements AsyncDisposable {
  readonly client: keyof typeof programs;
  readonly program: Program;
  records = 0;
  readonly #counts: Counts = new Map();
  #firstFault: string | null = null;

  /** After `pauseAt` records, its output is not read until `resume` is called. */
  constructor(client: Reader["client"], bootstrap: string, topic: string, pauseAt = -1) {
    this.client = client;
    this.program = programs[client](bootstrap, topic);
    this.program.lines.on("line", (line) => {
      const [partition, writer, number, size] = line.split(" ");
      const name = `${partition} ${writer}`;
      const expected = this.#counts.get(name) ?? 0;
      if (writer === "aborted" || Number(number) !== expected || size !== valueBytes)
        this.#firstFault ??= `${client} read "${line}" (partition, key, size), not number ${expected}`;
      this.#counts.set(name, expected + 1);
      if (++this.records === pauseAt) this.program.lines.pause();
    });
  }

  resume(): void {
    this.program.lines.resume();
  }

  /** Rejects if a record was aborted, skipped, repeated or out of order. */
  async counts(): Promise<Counts> {
    await this.program.ended;
    if (this.#firstFault !== null) throw new Error(this.#firstFault);
    return this.#counts;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.program[Symbol.asyncDispose]();
  }
}
