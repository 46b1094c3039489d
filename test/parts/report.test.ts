// test: the report at the end of a run, and whether the run passed.
import { describe, expect, it } from "vitest";
import { type PartResult, reportOf } from "./report.ts";
import type { TestResult } from "./results.ts";

const test = (state: TestResult["state"], why = ""): TestResult => ({
  file: "a.test.ts",
  name: "it",
  state,
  why,
});
const part = (ended: PartResult["ended"], ...results: TestResult[]): PartResult => ({
  name: "kills",
  ended,
  seconds: 9,
  results,
});
const lastLine = (...all: PartResult[]): string => reportOf(all).text.split("\n").at(-1)!;

describe("the report", () => {
  it("counts tests, and a command without tests as one", () => {
    expect(lastLine(part("passed", test("passed"), test("skipped")), part("passed"))).toBe(
      "2 passed, 0 failed, 1 skipped",
    );
  });

  it("fails for a failed test, a failed command, and a run that failed without a failed test", () => {
    expect(lastLine(part("failed", test("passed"), test("failed", "because")))).toBe(
      "1 passed, 1 failed, 0 skipped",
    );
    expect(lastLine(part("failed"))).toBe("0 passed, 1 failed, 0 skipped");
    expect(lastLine(part("failed", test("passed")))).toBe("1 passed, 1 failed, 0 skipped");
    expect(reportOf([part("failed")]).isPassed).toBe(false);
  });

  it("fails for a part that was stopped", () => {
    expect(reportOf([part("stopped", test("passed"))]).isPassed).toBe(false);
  });

  it("passes with a flaky test, and prints its first error", () => {
    const { text, isPassed } = reportOf([part("passed", test("flaky", "no leader"))]);
    expect(text).toContain("\nflaky: a.test.ts: it\n    no leader\n");
    expect(isPassed).toBe(true);
  });

  it("says why tests were skipped", () => {
    expect(reportOf([part("passed", test("skipped", "there is no kcat"))]).text).toContain(
      "1 skipped: there is no kcat",
    );
  });
});
