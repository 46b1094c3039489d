// test: a classic group under random faults never breaks the protocol, and becomes stable when the faults
// end.
import { describe, expect, it } from "vitest";
import { ClassicClient, ClassicModel } from "../../../test/support/coordinator/classic-model.ts";

const seeds = 200;
const steps = 400;

function newcomer(model: ClassicModel, number: number): void {
  const { random, clients } = model;
  const isStatic = random.chance(0.4);
  const name = isStatic ? `instance-${1 + random.below(3)}` : `client-${number}`;
  clients.push(new ClassicClient(model, { name, isStatic, apiVersion: random.pick([3, 5, 9, 9]) }));
}

function step(model: ClassicModel, number: number): void {
  const { random } = model;
  const living = model.clients.filter(({ state }) => state !== "ended");
  const draw = random.float();
  if (draw < 0.06 && living.length < 6) newcomer(model, number);
  else if (draw < 0.16) model.pass(1 + random.below(4_000));
  else if (draw < 0.4) model.settleRecord();
  else if (draw < 0.41) model.failOver();
  else if (living.length > 0) {
    const client = random.pick(living);
    if (draw < 0.43) client.end();
    else if (draw < 0.45) client.leave();
    else if (draw < 0.47) client.loseReply();
    else client.sendNext();
  }
}

/** Without faults, until all clients that have not ended are members. */
function settleDown(model: ClassicModel): void {
  model.faults = { lost: 0, refused: 0 };
  for (let at = 0; at < 400; at++) {
    while (model.settleRecord());
    for (const client of model.clients) client.sendNext();
    model.pass(500);
  }
}

function checkStable(model: ClassicModel): void {
  const living = model.clients.filter(({ state }) => state !== "ended");
  const { state, members, generation } = model.group;
  const actual = `${state} ${[...members.keys()].sort()}`;
  const memberIds = living.map(({ memberId }) => memberId).sort();
  const expected = `${living.length > 0 ? "Stable" : "Empty"} ${memberIds}`;
  model.check(actual === expected, `the group is ${actual}, and should be ${expected}`);
  for (const client of living)
    model.check(
      client.state === "stable" && client.generation === generation,
      `${client.name} is not in the last generation`,
    );
}

describe("a classic group with faults", () => {
  it(`never breaks the protocol, and becomes stable, with ${seeds} seeds`, () => {
    const sums = { joined: 0, synced: 0, commits: 0, refused: 0, failovers: 0, generations: 0 };
    for (let seed = 1; seed <= seeds; seed++) {
      const model = new ClassicModel(seed);
      try {
        for (let at = 0; at < steps; at++) step(model, at);
        settleDown(model);
        checkStable(model);
      } catch (error) {
        throw new Error(`seed ${seed}: ${String(error)}`, { cause: error });
      }
      for (const key of Object.keys(sums) as (keyof typeof sums)[]) sums[key] += model.counts[key];
    }
    // Every kind of event has happened, and often.
    for (const count of Object.values(sums)) expect(count).toBeGreaterThan(seeds);
  });
});
