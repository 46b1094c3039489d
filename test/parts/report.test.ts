// test: the report at the end of a run, and whether the run passed.
import { describe, expect, it } from "vitest";
import type { TestResult } from "./record.ts";
import { type Done, reportOf } from "./report.ts";

const test = (state: TestResult["state"], why = ""): TestResult => ({
  file: "a.test.ts",
  name: "it",
  state,
  why,
});
const done = (ended: Done["ended"], ...results: TestResult[]): Done => ({
  name: "kills",
  isRequired: false,
  ended,
  seconds: 9,
  results,
});
const lastLine = (...all: Done[]): string => reportOf(all, []).text.split("\n").at(-1)!;

describe("the report", () => {
  it("counts tests, and a command without tests as one", () => {
    expect(lastLine(done("passed", test("passed"), test("skipped")), done("passed"))).toBe(
      "2 passed, 0 failed, 1 skipped",
    );
  });

  it("fails for a failed test, a failed command, and a run that failed without a failed test", () => {
    expect(lastLine(done("failed", test("passed"), test("failed", "because")))).toBe(
      "1 passed, 1 failed, 0 skipped",
    );
    expect(lastLine(done("failed"))).toBe("0 passed, 1 failed, 0 skipped");
    expect(lastLine(done("failed", test("passed")))).toBe("1 passed, 1 failed, 0 skipped");
    expect(reportOf([done("failed")], []).isPassed).toBe(false);
  });

  it("does not fail when time runs out, but when a test failed before that", () => {
    expect(reportOf([done("out of time", test("passed"))], []).isPassed).toBe(true);
    expect(reportOf([done("out of time", test("failed"))], []).isPassed).toBe(false);
  });

  it("fails when time runs out in a part that must always run", () => {
    expect(lastLine({ ...done("out of time", test("passed")), isRequired: true })).toBe(
      "1 passed, 1 failed, 0 skipped",
    );
  });

  it("lists parts that did not fit, and why tests were skipped", () => {
    const { text } = reportOf(
      [done("passed", test("skipped", "there is no kcat"))],
      [{ name: "containers", seconds: 600, secondsLeft: 41 }],
    );
    expect(text).toContain("containers: takes about 600 s, 41 s were left");
    expect(text).toContain("1 skipped: there is no kcat");
  });
});
