// test: runs kcat and single-file Java programs, and reads their output line by line.
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { globSync } from "node:fs";
import { createInterface, type Interface } from "node:readline";
import { Child } from "../../../tools/bench/child.ts";
import { installed } from "../../conformance/clients/installed.ts";

const java = installed("java");
export const missingJava: string | null = java.missing;

/** It is killed on disposal, and when this process exits. */
export class Program implements AsyncDisposable {
  readonly process: ChildProcessWithoutNullStreams;
  readonly lines: Interface;
  /** Resolves after the last line. Rejects, with the end of stderr, unless the exit code is 0. */
  readonly ended: Promise<void>;
  readonly #child: Child;

  constructor(name: string, command: string, args: readonly string[]) {
    this.process = spawn(command, args);
    this.#child = new Child(name, this.process);
    this.lines = createInterface(this.process.stdout);
    let errors = "";
    this.process.stdin.on("error", () => {});
    this.process.stderr.on("data", (chunk) => (errors = (errors + chunk).slice(-4_000)));
    this.ended = once(this.process, "close").then(([code, signal]) => {
      if (code !== 0) throw new Error(`${name} exited with ${signal ?? code}:\n${errors}`);
    });
    this.ended.catch(() => {});
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#child.stop();
  }
}

export function runJava(source: URL, args: readonly string[] = []): Program {
  const jars = globSync(`${java.path!.split(":")[1]}.jar`).filter((jar) => /kafka-clients|slf4j-/.test(jar));
  const options = [
    "-XX:+UseSerialGC",
    "-Xms512m",
    "-Xmx512m",
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
  ];
  const name = source.pathname.split("/").at(-1)!;
  return new Program(name, "java", [...options, "-cp", jars.join(":"), source.pathname, ...args]);
}
