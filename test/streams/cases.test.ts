// test: runs the cases of cases.json in the test driver.
import { describe, expect, it } from "vitest";
import { skip } from "../../client/run/failure-policy.ts";
import { StreamsDriver } from "../../streams/testing/driver.ts";
import { type Case, type CaseRecord, cases, lastOfEachKey, outputTopics } from "./case-data.ts";
import { caseTopic, defineCase, driverOptions, topologies } from "./topologies.ts";

function read(driver: StreamsDriver, topics: readonly string[]): CaseRecord[] {
  return topics.flatMap((name) =>
    driver
      .read(caseTopic(name))
      .map(({ topic, key, value, timestamp }) => ({ topic, key, value, ts: timestamp })),
  );
}

/** Returns the outputs after each input. With `restarts`, the application restarts after each one. */
function play(one: Case, restarts = false): CaseRecord[][] {
  const commits = one.commit === undefined ? "each" : "manual";
  const driver = new StreamsDriver(defineCase(one.name), {
    onError: skip(),
    commits,
    ...driverOptions[one.name],
  });
  const topics = outputTopics(one);
  const results: CaseRecord[][] = [];
  for (const input of one.inputs) {
    if ("advanceMs" in input) driver.advance(input.advanceMs);
    else if ("restart" in input) driver.restart();
    else {
      const record = { key: input.key, value: input.value, timestamp: input.ts };
      if (one.together === true) driver.add(caseTopic(input.topic), record);
      else driver.pipe(caseTopic(input.topic), record);
    }
    results.push(read(driver, topics));
    if (restarts) driver.restart();
  }
  driver.run();
  if (commits === "manual") driver.commit();
  results.push(read(driver, topics));
  return results;
}

/** The expected outputs after each input. */
function wanted({ outputs, outputsPerInput = [] }: Case): CaseRecord[][] {
  let at = 0;
  return outputsPerInput.map((count) => outputs.slice(at, (at += count)));
}

/** Uncommitted records, waits and timers start over after a restart. */
const restartable = cases.filter(
  ({ name, together, commit }) =>
    together !== true && commit === undefined && !name.startsWith("punctuation") && !name.startsWith("idle"),
);

describe("the cases of Kafka Streams", () => {
  it("have a topology each", () => {
    expect(cases.map(({ name }) => name).toSorted()).toEqual(Object.keys(topologies).toSorted());
    expect(cases.length).toBe(112);
  });

  it.each(restartable)("give the same with a restart after each record: $name", (one) => {
    expect(play(one, true)).toEqual(play(one));
  });

  for (const one of cases) {
    it(`${one.group}: ${one.title}`, () => {
      const results = play(one);
      if (one.outputsPerInput === undefined) {
        expect(results.flat()).toEqual(one.outputs);
        return;
      }
      expect(results.pop()).toEqual([]);
      if (one.match === undefined) expect(results).toEqual(wanted(one));
      else expect(results.map(lastOfEachKey)).toEqual(wanted(one).map(lastOfEachKey));
    });
  }
});
