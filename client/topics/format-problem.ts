// core: the error that a codec throws for a value that it cannot convert.

import { shareClass } from "../../base/shared-identity.ts";
import type { ValidationIssue } from "../errors.ts";

export class FormatProblem extends Error {
  static {
    shareClass(FormatProblem, "FormatProblem");
  }

  readonly issues: readonly ValidationIssue[];

  constructor(issues: readonly ValidationIssue[], cause?: unknown) {
    super(issues.map((issue) => issue.message).join("; "), cause === undefined ? {} : { cause });
    this.name = "FormatProblem";
    this.issues = issues;
  }
}

export function formatProblem(message: string, cause?: unknown): FormatProblem {
  return new FormatProblem([{ path: "", message }], cause);
}

export function requireBytes(name: string, bytes: Uint8Array | null): Uint8Array {
  if (bytes !== null) return bytes;
  throw formatProblem(`it is null, it should be ${name}; use nullable(...) to allow null`);
}
