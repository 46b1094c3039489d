// test: runs a generated program in the test driver, and compares it with the model.
import { bytes } from "../../../client/topics/codecs.ts";
import { type Topic, topic } from "../../../client/topics/topic.ts";
import { StreamsDefinition } from "../../../streams/dsl/definition.ts";
import type { Table } from "../../../streams/dsl/streams-and-tables.ts";
import { StepError, StreamsError } from "../../../streams/errors.ts";
import { StreamsDriver } from "../../../streams/testing/driver.ts";
import { differences, letterOf } from "./compare.ts";
import { type DefineOptions, define, encodeInput } from "./define.ts";
import { keys } from "./functions.ts";
import { type Results, runModel } from "./model.ts";
import { allows, type Program, type Value } from "./program.ts";

/** The driver has one partition. */
export const driverFreedoms = ["none", "none", "commits", "timing"] as const;

type Bytes = Uint8Array | null;

/** How the program's keys and values are written. */
export interface Format {
  readonly options: DefineOptions;
  /** Accepts the text of keys and values. */
  inputTopic(name: string, program: Program): Topic<Bytes, Bytes>;
  keyText(key: Bytes): Bytes;
}

const plain: Format = {
  options: {},
  inputTopic: (name) => topic(name, { key: bytes(), value: bytes() }),
  keyText: (key) => key,
};

/** Returns the differences from the model. */
export async function checkInDriver(
  program: Program,
  expected: Results = runModel(program),
  format: Format = plain,
): Promise<string[]> {
  try {
    return differences(program, expected, await runInDriver(program, format));
  } catch (error) {
    return [`it throws ${error instanceof StreamsError ? error.message : (error as Error).stack}`];
  }
}

async function runInDriver(program: Program, format: Format): Promise<Results> {
  const app = new StreamsDefinition("app");
  const { onError, outputs, tables, correct } = define(program, app, format.options);
  const commits = allows(program, "commits") ? "manual" : "each";
  const driver = new StreamsDriver(app, { onError, commits, closeIdleAfterMs: program.closeIdleAfterMs });
  let mayStop = program.policy === "stop";
  const step = async (action: () => unknown): Promise<void> => {
    try {
      await action();
    } catch (error) {
      if (!mayStop || !(error instanceof StreamsError)) throw error;
      mayStop = false;
      correct();
      driver.restart();
    }
  };
  const settle = async (): Promise<void> => {
    driver.run();
    await driver.settle();
  };
  /** Each commit passes the updates of tables on to the next sub-topology. */
  const commitAll = async (): Promise<void> => {
    for (let rounds = commits === "each" ? 1 : 2 * program.nodes.length + 1; rounds > 0; rounds--) {
      await step(settle);
      await step(() => driver.commit());
    }
  };
  for (const [at, input] of program.inputs.entries()) {
    if (at === program.inputs.length - 1 && allows(program, "timing")) await commitAll();
    if (input.kind === "record") driver.add(format.inputTopic(input.topic, program), encodeInput(input));
    else if (input.kind === "advance") await step(() => driver.advance(input.ms));
    else if (input.kind === "commit") await step(() => driver.commit());
    else {
      if (input.kind === "restart") await commitAll();
      driver.restart();
    }
    // With free timing, records pile up in their topics and async calls overlap.
    const pace = !allows(program, "timing") ? 0 : input.kind === "record" ? (input.timestamp + at) % 4 : 1;
    if (pace === 0) await step(settle);
    else if (pace === 1) await step(() => driver.run());
  }
  const wasUncorrected = mayStop;
  await commitAll();
  if (wasUncorrected && !mayStop) await step(() => driver.advance(600)).then(commitAll);
  correct();
  /** A query calls the functions of a derived table, and fails if they do. */
  const entryOf = (table: Table<string, Value>, key: string): [string, Value][] => {
    try {
      return [[key, driver.get(table, key)]];
    } catch (error) {
      if (error instanceof StepError) return [];
      throw error;
    }
  };
  return {
    outputs: new Map([...outputs].map(([name, output]) => [name, driver.read(output)])),
    deadLetters: driver.deadLetters().map((letter) => letterOf(letter.topic, format.keyText(letter.raw.key))),
    tables: new Map(
      [...tables].map(([id, table]) => [id, new Map(keys.flatMap((key) => entryOf(table, key)))]),
    ),
  };
}
