// test: which step a failure policy takes, and which policies are refused.
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  deadLetter,
  type Failure,
  type FailureChain,
  type FailurePolicy,
  nextStep,
  policyRule,
  retry,
  retryTopics,
  skip,
  stop,
} from "./failure-policy.ts";

const failed = (changes: Partial<Failure> = {}): Failure => {
  return { attempt: 1, level: 0, canRetry: true, draw: 0.5, ...changes };
};

const whole = retry({ attempts: 3, backoffMs: 100, maxBackoffMs: 150 })
  .orElse(retryTopics({ delaysMs: [10_000, 60_000] }))
  .orElse(deadLetter());

/** All steps for a record that always fails. */
function stepsOf(policy: FailureChain, canRetry = true): string[] {
  const steps: string[] = [];
  let level = 0;
  let attempt = 1;
  for (let round = 0; round < 1000; round++) {
    const step = nextStep(policy, failed({ level, attempt, canRetry }));
    steps.push("delayMs" in step ? `${step.kind} ${step.delayMs}` : step.kind);
    if (step.kind === "retry") attempt++;
    else if (step.kind === "retryTopic") [level, attempt] = [step.level, 1];
    else return steps;
  }
  throw new Error("it should end");
}

describe("a failure policy", () => {
  it("goes through its stages, one after the other", () => {
    const topics = ["retryTopic 10000", "retryTopic 60000"];
    expect(stepsOf(whole)).toEqual(["retry 100", "retry 150", ...topics, "deadLetter"]);
    expect(stepsOf(retryTopics({ delaysMs: [5] }).orElse(skip()))).toEqual(["retryTopic 5", "skip"]);
    expect(stepsOf(retry({ attempts: 1 }).orElse(stop()))).toEqual(["stop"]);
    expect(stepsOf(deadLetter())).toEqual(["deadLetter"]);
  });

  it("stops after its last stage, and without any", () => {
    expect(stepsOf(retry({ attempts: 2, backoffMs: 7 }))).toEqual(["retry 7", "stop"]);
    expect(stepsOf(retryTopics({ delaysMs: [5] }))).toEqual(["retryTopic 5", "stop"]);
    expect(stepsOf(policyRule.defaultValue!)).toEqual(["stop"]);
  });

  it("skips all retries for an error that is not worth one", () => {
    expect(stepsOf(whole, false)).toEqual(["deadLetter"]);
    expect(stepsOf(retry({ attempts: 9 }).orElse(skip()), false)).toEqual(["skip"]);
    expect(stepsOf(retry({ attempts: 9 }), false)).toEqual(["stop"]);
    expect(nextStep(whole, failed({ level: 1, canRetry: false }))).toEqual({ kind: "deadLetter" });
  });

  it("waits longer each time, within its bounds, for any random number", () => {
    const given = fc.record({
      attempt: fc.integer({ min: 1, max: 999 }),
      draw: fc.double({ min: 0, max: 1, maxExcluded: true, noNaN: true }),
      jitter: fc.double({ min: 0, max: 1, noNaN: true }),
      factor: fc.double({ min: 1, max: 10, noNaN: true }),
      backoffMs: fc.integer({ min: 0, max: 10_000 }),
    });
    const check = ({
      attempt,
      draw,
      jitter,
      factor,
      backoffMs,
    }: typeof given extends fc.Arbitrary<infer T> ? T : never) => {
      const policy = retry({ attempts: 1_000, backoffMs, factor, jitter, maxBackoffMs: 20_000 });
      const step = nextStep(policy, failed({ attempt, draw }));
      if (step.kind !== "retry") throw new Error(step.kind);
      const plain = backoffMs === 0 ? 0 : Math.min(20_000, backoffMs * factor ** (attempt - 1));
      expect(step.delayMs).toBeGreaterThanOrEqual(plain * (1 - jitter) - 0.001);
      expect(step.delayMs).toBeLessThanOrEqual(Math.min(20_000, plain * (1 + jitter)) + 0.001);
    };
    fc.assert(fc.property(given, check));
  });

  it("is refused in a wrong order, or with invalid values", () => {
    expect(() => deadLetter().orElse(retry({ attempts: 2 }))).toThrow("retry cannot come after deadLetter");
    expect(() => retryTopics({ delaysMs: [1] }).orElse(retry({ attempts: 2 }))).toThrow("cannot come after");
    expect(() => stop().orElse(skip())).toThrow("skip cannot come after stop");
    expect(() => retry({ attempts: 2 }).orElse(retry({ attempts: 2 }))).toThrow(
      "retry cannot come after retry",
    );
    expect(() => retry({} as never)).toThrow('the option "attempts" must be given');
    expect(() => retry({ attempts: 0 })).toThrow("attempts is 0; it should be a whole number from 1");
    expect(() => retry({ attempts: 2, jitter: 2 })).toThrow("jitter is 2; it should be a number from 0 to 1");
    expect(() => retry({ attempts: 2, factor: 0.5 })).toThrow("factor is 0.5");
    expect(() => retry({ attempts: 2, backofMs: 5 } as never)).toThrow('did you mean "retryBackoffMs"');
    expect(() => retryTopics({ delaysMs: [] })).toThrow("delaysMs is a list; it should be a list of 1 to 32");
    expect(() => retryTopics({ delaysMs: [1.5] })).toThrow("whole numbers of milliseconds");
    expect(() => retryTopics({ delaysMs: [1], name: "x" as never })).toThrow(
      "a function that returns a name",
    );
    expect(() => deadLetter({ topic: "x" as never })).toThrow("a function that returns a name");
    expect(policyRule.problem({ fixtures: [] })).toContain("made with retry(...)");
    expect(policyRule.problem(skip())).toBe(null);
  });

  it("can be returned by an async function, and extended afterwards", async () => {
    const inferred = async () => retry({ attempts: 1 });
    const declared = async (): Promise<FailurePolicy> => retry({ attempts: 1 }).orElse(skip());
    const [last] = await Promise.all([deadLetter()]);
    expect(stepsOf(await declared())).toEqual(["skip"]);
    expect(stepsOf((await inferred()).orElse(last))).toEqual(["deadLetter"]);
    expect(policyRule.problem(await inferred())).toBe(null);
  });

  it("accepts the clients' names for the backoff, and its old ones", () => {
    const policy = retry({ attempts: 4, retryBackoffMs: 7, retryBackoffMaxMs: 20, jitter: 0 });
    expect(stepsOf(policy)).toEqual(["retry 7", "retry 14", "retry 20", "stop"]);
    expect(retry({ attempts: 4, backoffMs: 7, maxBackoffMs: 20, jitter: 0 })).toEqual(policy);
    expect(() => retry({ attempts: 2, retryBackoffMs: 7, backoffMs: 7 })).not.toThrow();
    expect(() => retry({ attempts: 2, retryBackoffMs: 7, backoffMs: 8 })).toThrow(
      "retry: retryBackoffMs is 7, but its old name backoffMs is 8; give only retryBackoffMs",
    );
    expect(() => retry({ attempts: 2, backoffMs: -1 })).toThrow("retry: backoffMs is -1");
  });

  it("still chains with the deprecated then", () => {
    const policy: FailurePolicy = retry({ attempts: 1 }).then(skip());
    expect(stepsOf(policy)).toEqual(["skip"]);
    // @ts-expect-error the call is missing
    expect(() => retry({ attempts: 1 }).then(skip)).toThrow("orElse takes the result of");
  });
});
