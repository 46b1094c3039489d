// test: jobs on a real thread, and what happens when a thread fails, hangs or is idle.
import { expect, it, onTestFinished } from "vitest";
import type { Clock } from "../../base/ports/clock.ts";
import type { Threads } from "../../base/ports/threads.ts";
import { realClock } from "../../base/real/clock.ts";
import { realThreads } from "../../base/real/threads.ts";
import { md5 } from "../../test/schemas/memory-source.ts";
import { silentLog as log } from "../../test/support/silent-log.ts";
import type { SchemaJob } from "../core/schema-jobs.ts";
import { SchemaParser } from "../core/schema-parser.ts";
import { ParserThread } from "./parser-thread.ts";

const examine = (type: "AVRO" | "JSON" | "PROTOBUF", text: string): SchemaJob => {
  return { kind: "examine", candidate: { type, text, imports: [] }, normalizes: true };
};
const job = examine("AVRO", '"int"');
const done = { result: { text: '"int"', flaw: null } };

/** Each call takes the next of `outcomes`. */
function scripted(outcomes: ("done" | "full" | "never")[]) {
  const timers = new Set<() => void>();
  const after: Clock["after"] = (_delayMs, run) => {
    timers.add(run);
    return { cancel: () => timers.delete(run) };
  };
  const counts = { started: 0, stopped: 0 };
  const call = async (): Promise<never> => {
    const outcome = outcomes.shift();
    if (outcome === "full") throw Object.assign(new Error("full"), { code: "ERR_WORKER_OUT_OF_MEMORY" });
    return outcome === "done" ? (done as never) : await new Promise(() => {});
  };
  const threads: Threads = {
    start() {
      counts.started++;
      return { call, stop: () => void counts.stopped++ };
    },
  };
  const passTime = (): void => {
    for (const run of [...timers]) if (timers.delete(run)) run();
  };
  return { parser: new ParserThread({ clock: { ...realClock(), after }, log }, threads), counts, passTime };
}

it("gives the same outcomes on a real thread as on this one", { timeout: 60_000 }, async () => {
  const parser = new ParserThread({ clock: realClock(), log }, realThreads);
  onTestFinished(() => parser.stop());
  const jobs = [job, examine("JSON", "{"), examine("PROTOBUF", 'syntax="proto3";message M{bool on=1;}')];
  for (const one of jobs) expect(await parser.run(one)).toEqual(new SchemaParser(md5).run(one, () => false));
  const interrupted = parser.run(job);
  parser.stop();
  await expect(interrupted).rejects.toThrow("stopping");
});

it("blames a schema for a full heap only if the thread had done nothing else", async () => {
  const { parser, counts } = scripted(["done", "full", "done", "full", "full", "done"]);
  expect([await parser.run(job), await parser.run(job)]).toEqual([done, done]);
  expect(await parser.run(job)).toEqual({ invalid: expect.stringContaining("more memory") });
  expect(await parser.run(job)).toEqual(done);
  expect(counts).toEqual({ started: 4, stopped: 3 });
});

it("ends a thread that hangs or is idle, and starts another for the next job", async () => {
  const { parser, counts, passTime } = scripted(["never", "done"]);
  const hanging = parser.run(job);
  passTime();
  await expect(hanging).rejects.toMatchObject({ errorName: "BROKER_NOT_AVAILABLE" });
  expect(await parser.run(job)).toEqual(done);
  passTime();
  expect(counts).toEqual({ started: 2, stopped: 2 });
});
