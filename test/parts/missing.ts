// test: skips tests that lack a server, a client or a permission, and keeps the reason for the report.
import type { TestOptions } from "vitest";

declare module "vitest" {
  interface TaskMeta {
    /** Why the test is skipped. */
    missing?: string;
  }
}

/** Options for `describe` or `it`. `missing` says what is missing and how to get it; null if nothing is. */
export function skipWhen(missing: string | null): Pick<TestOptions, "skip" | "meta"> {
  return missing === null ? {} : { skip: true, meta: { missing } };
}
