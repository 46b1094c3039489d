// core: checks a new schema against a subject's versions, as its compatibility level demands.
import type { Incompatibility, ParsedSchema } from "../formats/format.ts";
import { SchemaError } from "../formats/schema-error.ts";
import { Candidate } from "./candidate.ts";
import { formatOf } from "./parsed-schemas.ts";
import { quoted, Refusal } from "./responses.ts";
import { flag, readBody } from "./routes.ts";
import { chosenVersion, type Outcome, type Scene } from "./scene.ts";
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

const conflictsMax = 20;

export interface Conflict {
  readonly errorType: string;
  /** Whole sentences that name the subject, the versions, the field and the remedy. */
  readonly description: string;
}

export function levelOf({ state, call }: Scene): string {
  const level = effectiveConfig(state, call.subject).compatibilityLevel;
  if (typeof level === "string" && compatibilityLevels.includes(level)) return level;
  throw new Refusal(
    "invalidConfig",
    `The stored compatibility level of ${quoted(call.subject)} is ${quoted(level)}. Set a valid one.`,
  );
}

function parseOld({ state, parsed }: Scene, { subject, version, schema }: Version): ParsedSchema {
  try {
    return parsed.of(state, schema);
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error;
    throw new Refusal(
      "invalidSchema",
      `${subject}: the new schema cannot be compared with version ${version}, which is not valid ` +
        `(${error.message}). Delete that version, or set the compatibility to NONE.`,
    );
  }
}

function conflictsWith(scene: Scene, candidate: Candidate, old: Version, level: string): Conflict[] {
  const { subject, version, schema } = old;
  if (schema.type !== candidate.type) {
    const description =
      `${subject}: the new schema is ${candidate.type}, but version ${version} is ${schema.type}. ` +
      "Use another subject, or set the compatibility to NONE.";
    return [{ errorType: "SCHEMA_TYPE_CHANGED", description }];
  }
  const format = formatOf(schema.type);
  const before = parseOld(scene, old);
  const after = candidate.parsed();
  const isLenient = effectiveConfig(scene.state, subject).compatibilityPolicy === "LENIENT";
  const described = (direction: string, found: Incompatibility[]): Conflict[] =>
    found.slice(0, conflictsMax).map(({ errorType, problem, remedy }) => ({
      errorType,
      description: `${subject}: ${direction}: ${problem}. ${remedy}`,
    }));
  const backward = level.startsWith("FORWARD")
    ? []
    : format.problems(after, before, { candidate: "reader", isLenient });
  const forward = level.startsWith("BACKWARD")
    ? []
    : format.problems(before, after, { candidate: "writer", isLenient });
  return [
    ...described(`the new schema cannot read version ${version}`, backward),
    ...described(`version ${version} cannot read the new schema`, forward),
  ];
}

/** The conflicts with the newest of `versions` that has any. */
export function conflicts(scene: Scene, candidate: Candidate, versions: readonly Version[]): Conflict[] {
  const level = levelOf(scene);
  if (level === "NONE") return [];
  for (const old of level.endsWith("_TRANSITIVE") ? versions.toReversed() : versions.slice(-1)) {
    const found = scene.progress.once("comparison", old, () => conflictsWith(scene, candidate, old, level));
    if (found.length > 0) return found;
  }
  return [];
}

export function checkCompatibility(scene: Scene): Outcome {
  const { state, call } = scene;
  const candidate = new Candidate(scene, readBody(call));
  const live = versionsOf(state, call.subject, false);
  const isAsRegistering = call.version === null || (call.version === "latest" && live.length === 0);
  const versions = isAsRegistering ? live : [chosenVersion(call, live)];
  let found: Conflict[] = [];
  if (candidate.findIn(versions) === undefined) {
    candidate.checkAsNew();
    found = conflicts(scene, candidate, versions);
  }
  // Tools parse this form, and an apostrophe would end the description.
  const messages = found.map(
    ({ errorType, description }) =>
      `{errorType:'${errorType}', description:'${description.replaceAll("'", "’")}'}`,
  );
  return {
    answer: { is_compatible: found.length === 0, messages: flag(call, "verbose") ? messages : undefined },
  };
}
