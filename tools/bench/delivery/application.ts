// One producer and a group of two consumers, each in its own process, and the delay of each record between
// them. The programs take `ROLE BOOTSTRAP TOPIC [NAME=VALUE ...]`. A producer sends each line of its input,
// and a consumer prints what it reads, so one clock times both ends.
import { spawn } from "node:child_process";
import { extname, join } from "node:path";
import { createInterface } from "node:readline";
import { Child } from "../child.ts";
import { javaCommand, python } from "../everyday/load-client.ts";
import { documentedSettings, type Role, type RoleSettings } from "./client-settings.ts";

export const clientLabels = {
  ottla: "Ottla's client",
  java: "Java",
  "java-tuned": "Java, tuned",
  "librdkafka-tuned": "librdkafka, tuned",
} as const;

export interface Program {
  /** Also the name of its topic and its group. */
  name: keyof typeof clientLabels;
  command: readonly string[];
  settings?: RoleSettings;
}

const sendEveryMs = 50;
const here = (name: string): string => join(import.meta.dirname, name);

/** Compiles into `folder`. */
export async function preparePrograms(folder: string): Promise<Program[]> {
  // Six JVMs share the machine with the brokers.
  const flags = ["-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"];
  const java = await javaCommand(folder, here("DeliveryApp.java"), flags);
  const librdkafka = [await python(), here("librdkafka_app.py")];
  return [
    { name: "ottla", command: [process.execPath, here(`ottla-main${extname(import.meta.filename)}`)] },
    { name: "java", command: java },
    { name: "java-tuned", command: java, settings: documentedSettings.java },
    { name: "librdkafka-tuned", command: librdkafka, settings: documentedSettings.librdkafka },
  ];
}

export class Application implements AsyncDisposable {
  readonly program: Program;
  readonly #bootstrap: string;
  /** By id. A record that is read twice counts with its first arrival. */
  readonly #records: { sentMs: number; delayMs?: number }[] = [];
  readonly #producer: Child;
  readonly #members: Child[];
  readonly #reading = new Set<Child>();
  readonly #timer: NodeJS.Timeout;

  constructor(program: Program, bootstrap: string) {
    this.program = program;
    this.#bootstrap = bootstrap;
    this.#producer = this.#start("producer");
    this.#members = [this.#start("consumer"), this.#start("consumer")];
    this.#timer = setInterval(() => {
      const id = this.#records.push({ sentMs: performance.now() }) - 1;
      this.#producer.process.stdin!.write(`${id}\n`);
    }, sendEveryMs);
  }

  get areAllReading(): boolean {
    return this.#members.every((member) => this.#reading.has(member));
  }

  throwIfEnded(): void {
    for (const { ended } of [this.#producer, ...this.#members]) ended.throwIfAborted();
  }

  /** The delays of the records that were sent in this period; null until all of them have arrived. */
  delays(fromMs: number, toMs: number): number[] | null {
    const sent = this.#records.filter(({ sentMs }) => sentMs >= fromMs && sentMs < toMs);
    const delays = sent.flatMap(({ delayMs }) => delayMs ?? []);
    return delays.length === sent.length ? delays : null;
  }

  /** The member is not replaced. */
  killMember(): Promise<void> {
    return this.#members.shift()!.stop();
  }

  #start(role: Role): Child {
    const { name, command, settings } = this.program;
    const args = [...command.slice(1), role, this.#bootstrap, name, ...(settings?.[role] ?? [])];
    const started = spawn(command[0]!, args, { stdio: ["pipe", "pipe", "inherit"] });
    const child = new Child(`the ${name} ${role}`, started);
    // `throwIfEnded` reports a process that has ended.
    started.stdin.on("error", () => {});
    createInterface({ input: started.stdout }).on("line", (line) => {
      const record = this.#records[Number.parseInt(line, 10)];
      if (record === undefined) return;
      record.delayMs ??= performance.now() - record.sentMs;
      this.#reading.add(child);
    });
    return child;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all([this.#producer, ...this.#members].map((child) => child.stop()));
  }
}
