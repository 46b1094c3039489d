// port: all that a decision needs a parser for. Jobs and their results are plain data, so that a broker can
// have them done on another thread.
import type { SchemaText } from "../../proto/schemas/types.ts";
import type { Incompatibility } from "../formats/format.ts";
import type { errorCodes } from "./responses.ts";
import type { SchemaContent } from "./state.ts";

/** A Refusal. */
export interface Refused {
  readonly refused: keyof typeof errorCodes;
  readonly message: string;
}

/** What routes need from the body of a request. */
export interface Bodies {
  schema: {
    /** With at most one reference more than is allowed. */
    readonly content: SchemaContent | Refused;
    readonly mentions: { readonly metadata: boolean; readonly ruleSet: boolean };
    readonly id: unknown;
    readonly version: unknown;
  };
  /** As `canonicalFields` returns them. A KeptJson may have lost its class. */
  config: { readonly fields: readonly (readonly [string, unknown])[] };
  mode: { readonly mode: unknown };
}

/** The message of a SchemaError. */
export interface Invalid {
  readonly invalid: string;
}

/** Invalid if its references cannot be resolved. */
export type OldSchema = SchemaText | Invalid;

export interface Comparison {
  /** Why the candidate cannot read the old schema. */
  readonly backward: readonly Incompatibility[];
  readonly forward: readonly Incompatibility[];
}

/** Which key of a ParsedSchema is compared: `lookupKey` or `idKey`. */
export type KeyKind = "lookup" | "id";

interface Search {
  readonly candidate: SchemaText;
  readonly by: KeyKind;
  /** Compares the candidate's normalized form. */
  readonly normalizes: boolean;
}

/**
 * A job with `olds` has one result for each of them, in order. It stops at the first that settles the
 * question, and earlier if it has used up its time.
 */
interface Jobs {
  read: {
    input: { readonly as: keyof Bodies; readonly body: string };
    result: Bodies[keyof Bodies] | Refused;
  };
  /** `flaw` is why the candidate is acceptable only as an old or imported schema. */
  examine: {
    input: { readonly candidate: SchemaText; readonly normalizes: boolean };
    result: { readonly text: string; readonly flaw: string | null };
  };
  /** The hash of the candidate's key. */
  hash: { input: Search; result: string };
  search: {
    input: Search & { readonly olds: readonly OldSchema[] };
    result: ({ readonly hash: string; readonly isEquivalent: boolean } | Invalid)[];
  };
  compare: {
    input: {
      readonly candidate: SchemaText;
      readonly olds: readonly OldSchema[];
      readonly level: string;
      readonly isLenient: boolean;
    };
    result: (Comparison | Invalid)[];
  };
  /** Null if the schema's language has no such format. */
  format: { input: { readonly schema: SchemaText; readonly format: string }; result: string | null };
}

export type JobKind = keyof Jobs;
export type JobInput<Kind extends JobKind> = Jobs[Kind]["input"];
export type JobResult<Kind extends JobKind> = Jobs[Kind]["result"];
export type SchemaJob = { [Kind in JobKind]: { readonly kind: Kind } & JobInput<Kind> }[JobKind];
export type JobOutcome = { readonly result: JobResult<JobKind> } | Invalid;

/** A part of a decision. It yields jobs, and is resumed with their outcomes. */
export type Steps<Result> = Generator<SchemaJob, Result, JobOutcome>;
