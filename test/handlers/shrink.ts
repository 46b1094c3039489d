// test: simpler variants of a scenario, each without one group, step, record or feature.
import type { GroupPlan, RecordPlan, Scenario, Step } from "./scenario.ts";

const without = <T>(items: readonly T[], index: number): T[] => items.toSpliced(index, 1);

function* simplerRecords(record: RecordPlan): Generator<RecordPlan> {
  for (const name of ["action", "fails", "slowMs", "isFiltered", "isLarge"] as const) {
    const { [name]: dropped, ...rest } = record;
    if (dropped !== undefined) yield rest;
  }
}

function* simplerSteps(steps: readonly Step[]): Generator<Step[]> {
  for (const [index, step] of steps.entries()) if (step.kind !== "create") yield without(steps, index);
  for (const [index, step] of steps.entries()) {
    if (step.kind !== "write") continue;
    const { records } = step;
    for (const [at, record] of records.entries()) {
      if (records.length > 1) yield steps.with(index, { ...step, records: without(records, at) });
      for (const one of simplerRecords(record))
        yield steps.with(index, { ...step, records: records.with(at, one) });
    }
  }
}

function* simplerGroups(group: GroupPlan): Generator<GroupPlan> {
  if (group.subscription !== "list") yield { ...group, subscription: "list", isWide: false };
  if (group.offsetReset === "latest") yield { ...group, offsetReset: "earliest" };
  if (group.policy.attempts > 1) yield { ...group, policy: { ...group.policy, attempts: 1 } };
  for (const name of ["marks", "namesFailure", "checksStale", "producerPerPartition"] as const)
    if (group[name]) yield { ...group, [name]: false };
}

function* smaller(scenario: Scenario): Generator<Scenario> {
  const { groups, before, steps, brokers } = scenario;
  if (brokers > 1) yield { ...scenario, brokers: 1 };
  for (const [index, group] of groups.entries()) {
    const others = steps.filter((step) => !("group" in step && step.group === group.id));
    if (groups.length > 1) yield { ...scenario, groups: without(groups, index), steps: others };
    for (const one of simplerGroups(group)) yield { ...scenario, groups: groups.with(index, one) };
  }
  for (const simpler of simplerSteps(steps)) yield { ...scenario, steps: simpler };
  for (const simpler of simplerSteps(before)) yield { ...scenario, before: simpler };
}

/** Makes one pass over the variants, and keeps each change after which the scenario still fails. */
export async function shrink(
  scenario: Scenario,
  fails: (one: Scenario) => Promise<boolean>,
): Promise<Scenario> {
  let smallest = scenario;
  for (let index = 0; ; ) {
    const candidate = [...smaller(smallest)][index];
    if (candidate === undefined) return smallest;
    if (await fails(candidate)) smallest = candidate;
    else index++;
  }
}
