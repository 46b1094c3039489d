// The two kinds of failure of a command. They decide its exit code.
import { FormatError } from "../../base/formats/format-error.ts";

/** Wrong usage or input: exit code 2. The message names the problem and what to do. */
export class UsageError extends Error {
  constructor(message: string) {
    super(message);
    this.name = "UsageError";
  }
}

/** True for errors that the user's command line or input file caused. */
export function isUsageError(error: unknown): boolean {
  return error instanceof UsageError || error instanceof FormatError;
}

/** The cluster refused or failed: exit code 1. */
export class ClusterFailure extends Error {
  constructor(message: string, cause?: Error) {
    super(message, cause === undefined ? {} : { cause });
    this.name = "ClusterFailure";
  }
}
