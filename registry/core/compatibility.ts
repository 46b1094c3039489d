// core: checks a new schema against a subject's versions, as its compatibility level demands.
import type { Incompatibility } from "../formats/format.ts";
import { readBody } from "./bodies.ts";
import { Candidate } from "./candidate.ts";
import { batchOf, runJob } from "./job-steps.ts";
import { quoted, Refusal } from "./responses.ts";
import { chosenVersion, flag, type Outcome, type RouteContext } from "./route-context.ts";
import type { Comparison, Invalid, Steps } from "./schema-jobs.ts";
import { effectiveConfig, type Version, versionsOf } from "./state.ts";

export const compatibilityLevels: readonly string[] = [
  "NONE",
  "BACKWARD",
  "BACKWARD_TRANSITIVE",
  "FORWARD",
  "FORWARD_TRANSITIVE",
  "FULL",
  "FULL_TRANSITIVE",
];

export interface Conflict {
  readonly errorType: string;
  /** Whole sentences that name the subject, the versions, the field and the remedy. */
  readonly description: string;
}

export function levelOf({ state, call }: RouteContext): string {
  const level = effectiveConfig(state, call.subject).compatibilityLevel;
  if (typeof level === "string" && compatibilityLevels.includes(level)) return level;
  throw new Refusal(
    "invalidConfig",
    `The stored compatibility level of ${quoted(call.subject)} is ${quoted(level)}. Set a valid one.`,
  );
}

function conflictsIn(comparison: Comparison | Invalid, { subject, version }: Version): Conflict[] {
  if ("invalid" in comparison) {
    throw new Refusal(
      "invalidSchema",
      `${subject}: the new schema cannot be compared with version ${version}, which is not valid ` +
        `(${comparison.invalid}). Delete that version, or set the compatibility to NONE.`,
    );
  }
  const described = (direction: string, found: readonly Incompatibility[]): Conflict[] =>
    found.map(({ errorType, problem, remedy }) => ({
      errorType,
      description: `${subject}: ${direction}: ${problem}. ${remedy}`,
    }));
  return [
    ...described(`the new schema cannot read version ${version}`, comparison.backward),
    ...described(`version ${version} cannot read the new schema`, comparison.forward),
  ];
}

/** The conflicts with the newest of `versions` that has any. */
export function* conflicts(
  route: RouteContext,
  candidate: Candidate,
  versions: readonly Version[],
): Steps<Conflict[]> {
  const { state, call } = route;
  const level = levelOf(route);
  if (level === "NONE") return [];
  const chosen = level.endsWith("_TRANSITIVE") ? versions.toReversed() : versions.slice(-1);
  const otherType = chosen.find(({ schema }) => schema.type !== candidate.type);
  const olds = otherType === undefined ? chosen : chosen.slice(0, chosen.indexOf(otherType));
  const isLenient = effectiveConfig(state, call.subject).compatibilityPolicy === "LENIENT";
  const job = { candidate: candidate.source(), level, isLenient };
  for (let at = 0; at < olds.length; ) {
    for (const comparison of yield* runJob("compare", { ...job, olds: batchOf(state, olds, at) })) {
      const found = conflictsIn(comparison, olds[at++]!);
      if (found.length > 0) return found;
    }
  }
  if (otherType === undefined) return [];
  const { subject, version, schema } = otherType;
  const description =
    `${subject}: the new schema is ${candidate.type}, but version ${version} is ${schema.type}. ` +
    "Use another subject, or set the compatibility to NONE.";
  return [{ errorType: "SCHEMA_TYPE_CHANGED", description }];
}

export function* checkCompatibility(route: RouteContext): Steps<Outcome> {
  const { state, call } = route;
  const candidate = new Candidate(route, yield* readBody(call, "schema"));
  const live = versionsOf(state, call.subject, false);
  const isAsRegistering = call.version === null || (call.version === "latest" && live.length === 0);
  const versions = isAsRegistering ? live : [chosenVersion(call, live)];
  let found: Conflict[] = [];
  if ((yield* candidate.findIn(versions)) === undefined) {
    yield* candidate.checkAsNew();
    found = yield* conflicts(route, candidate, versions);
  }
  // Tools parse this form, and an apostrophe would end the description.
  const messages = found.map(
    ({ errorType, description }) =>
      `{errorType:'${errorType}', description:'${description.replaceAll("'", "’")}'}`,
  );
  return {
    json: { is_compatible: found.length === 0, messages: flag(call, "verbose") ? messages : undefined },
  };
}
