// test: temporary folders that vitest removes.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, onTestFinished } from "vitest";

/** Removed when the test ends, after its `afterEach` hooks. Call it in a test or in `beforeEach`. */
export function temporaryFolder(parent: string = tmpdir()): string {
  const folder = mkdtempSync(join(parent, "ottla-test-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** Shared by the tests of a file or a `describe`, and removed after the `afterAll` hooks that follow it. */
export function suiteFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "ottla-test-"));
  afterAll(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}
