// test: the headers of records in retry and dead-letter topics, and the names of these topics.
import fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  errorHeaders,
  type RawHeader,
  readRetryHeaders,
  remainingDelayMs,
  retryHeaders,
} from "./failure-headers.ts";
import { deadLetter, retry, retryTopics } from "./failure-policy.ts";
import { FailureTopics } from "./retry-topics.ts";

const origin = { topic: "orders", partition: 3, offset: 17, timestamp: 1_700_000_000_000 };
const state = { origin, attempts: 5, dueMs: 1_700_000_060_000 };

const header = (key: string, value: string | null): RawHeader => {
  return { key, value: value === null ? null : Buffer.from(value) };
};

function texts(headers: readonly RawHeader[]): Record<string, string | null> {
  const pairs = headers.map(({ key, value }) => [key, value === null ? null : Buffer.from(value).toString()]);
  return Object.fromEntries(pairs);
}

class DatabaseIsDown extends Error {}

describe("headers of a retry topic", () => {
  it("have the origin of the record, and when it is due", () => {
    const headers = retryHeaders([header("trace", "abc"), header("trace", null)], state, new TypeError("no"));
    expect(headers.slice(0, 2)).toEqual([header("trace", "abc"), header("trace", null)]);
    expect(texts(headers.slice(2))).toEqual({
      "ottla-retry-topic": "orders",
      "ottla-retry-partition": "3",
      "ottla-retry-offset": "17",
      "ottla-retry-timestamp": "1700000000000",
      "ottla-retry-attempt": "5",
      "ottla-retry-due": "1700000060000",
      "ottla-retry-error": "TypeError",
      "ottla-retry-message": "no",
    });
    expect(readRetryHeaders(headers)).toEqual(state);
  });

  it("replace those of the previous retry, and keep all others in order", () => {
    const other = fc.record({ key: fc.string(), value: fc.option(fc.uint8Array()) });
    const check = (given: RawHeader[], attempts: number, offset: number): void => {
      const kept = given.filter(({ key }) => !/^ottla-(retry|error)-/.test(key));
      const once = retryHeaders(given, state, new Error("first"));
      const next = { ...state, attempts, origin: { ...origin, offset } };
      const twice = retryHeaders(once, next, new Error("second"));
      expect(twice.slice(0, kept.length)).toEqual(kept);
      expect(twice.length).toBe(once.length);
      expect(readRetryHeaders(twice)).toEqual(next);
    };
    fc.assert(fc.property(fc.array(other), fc.nat(), fc.nat(), check));
  });

  it("are ignored if they are incomplete or invalid", () => {
    const whole = retryHeaders([], state, new Error("x"));
    expect(readRetryHeaders([])).toBe(null);
    for (const name of ["topic", "partition", "offset", "timestamp", "attempt", "due"]) {
      const isIt = ({ key }: RawHeader): boolean => key === `ottla-retry-${name}`;
      expect(readRetryHeaders(whole.filter((item) => !isIt(item)))).toBe(null);
      const broken = whole.map((item) => (isIt(item) ? { key: item.key, value: null } : item));
      expect(readRetryHeaders(broken)).toBe(null);
      if (name === "topic") continue;
      const wrong = whole.map((item) => (isIt(item) ? header(item.key, "soon") : item));
      expect(readRetryHeaders(wrong)).toBe(null);
    }
    // Records without a timestamp have -1.
    const timeless = retryHeaders([], { ...state, origin: { ...origin, timestamp: -1 } }, new Error("x"));
    expect(readRetryHeaders(timeless)!.origin.timestamp).toBe(-1);
  });

  it("never delay a record longer than its topic does", () => {
    expect(remainingDelayMs(1_000, 400, 5_000)).toBe(600);
    expect(remainingDelayMs(1_000, 2_000, 5_000)).toBe(0);
    expect(remainingDelayMs(1_000_000_000, 400, 5_000)).toBe(5_000);
  });
});

describe("headers of a dead letter", () => {
  it("have the cause, and replace those of retries", () => {
    const retried = retryHeaders([header("trace", "abc")], state, new Error("x"));
    const error = new DatabaseIsDown("connect: refused");
    const headers = errorHeaders(retried, { origin, attempts: 8 }, error);
    const read = texts(headers);
    expect(read).toEqual({
      trace: "abc",
      "ottla-error-topic": "orders",
      "ottla-error-partition": "3",
      "ottla-error-offset": "17",
      "ottla-error-timestamp": "1700000000000",
      "ottla-error-attempts": "8",
      "ottla-error-class": "DatabaseIsDown",
      "ottla-error-message": "connect: refused",
      "ottla-error-stack": expect.stringContaining("retry-topics.test.ts"),
    });
    const short = texts(errorHeaders(retried, { origin, attempts: 8 }, error, true));
    expect(Object.keys(short)).toEqual(Object.keys(read).slice(0, -2));
    // A dead letter that was written back and failed again has only the last failure.
    const again = errorHeaders(headers, { origin, attempts: 1 }, error);
    expect(again.length).toBe(headers.length);
    expect(texts(again)["ottla-error-attempts"]).toBe("1");
  });

  it("are truncated after a whole character", () => {
    const check = (text: string, times: number): void => {
      const error = new Error(text.repeat(times));
      error.stack = text.repeat(times * 10);
      error.name = text.repeat(times);
      const read = texts(errorHeaders([], { origin, attempts: 1 }, error));
      const bounds = { class: 256, message: 1024, stack: 8192 };
      for (const [name, bound] of Object.entries(bounds)) {
        const value = read[`ottla-error-${name}`] ?? "";
        expect(Buffer.byteLength(value)).toBeLessThanOrEqual(bound);
        expect(value).not.toContain("\ufffd");
        if (name !== "class") expect(error[name as "message" | "stack"]!.startsWith(value)).toBe(true);
      }
    };
    const unit = fc.constantFrom("a", "ß", "字", "🚀");
    fc.assert(fc.property(fc.string({ unit, minLength: 1 }), fc.integer({ min: 1, max: 2_000 }), check));
  });

  it("leave out what an error does not have", () => {
    const bare = Object.assign(Object.create(null), { message: "m" }) as Error;
    const read = texts(errorHeaders([], { origin, attempts: 1 }, bare));
    expect([read["ottla-error-class"], "ottla-error-stack" in read]).toEqual(["Error", false]);
  });
});

const policy = retry({ attempts: 2 })
  .orElse(retryTopics({ delaysMs: [10, 20] }))
  .orElse(deadLetter());

const names = (topics: readonly { name: string }[]): string[] => topics.map((topic) => topic.name);

describe("the topics of a failure policy", () => {
  it("are returned once, when their original is added", () => {
    const topics = new FailureTopics(policy);
    expect(topics.add(["a"])).toEqual([
      { name: "a-retry-1", original: "a", level: 1, delayMs: 10 },
      { name: "a-retry-2", original: "a", level: 2, delayMs: 20 },
    ]);
    expect(names(topics.add(["a", "b"]))).toEqual(["b-retry-1", "b-retry-2"]);
    expect(topics.find("a-retry-2")).toMatchObject({ original: "a", level: 2 });
    expect(topics.find("b")).toMatchObject({ original: "b", level: 0 });
    expect([topics.has("b-retry-1"), topics.has("c")]).toEqual([true, false]);
    expect([topics.retryTopic("a", 2), topics.deadLetterTopic("a")]).toEqual(["a-retry-2", "a-dlq"]);
  });

  it("keep their role if a pattern also matches them", () => {
    const topics = new FailureTopics(policy);
    expect(names(topics.add(["a-retry-1", "a", "a-retry-2"]))).toEqual(["a-retry-1", "a-retry-2"]);
    expect(topics.find("a-retry-1")).toMatchObject({ original: "a", level: 1 });
    expect(topics.add(["a-retry-2"])).toEqual([]);
  });

  it("are empty if the policy has none", () => {
    const topics = new FailureTopics(retry({ attempts: 2 }));
    expect([topics.add(["a"]), topics.deadLetterTopic("a"), topics.has("a")]).toEqual([[], null, true]);
  });

  it("are refused if a name is invalid or is used twice", () => {
    const withName = (name: (topic: string, n: number) => string): FailureTopics =>
      new FailureTopics(retryTopics({ delaysMs: [10, 20], name }).orElse(deadLetter()));
    expect(() => withName((name) => name).add(["a"])).toThrow(
      'returns "a" for "a"; it should be another name',
    );
    expect(() => withName(() => "no spaces").add(["a"])).toThrow('returns "no spaces"');
    expect(() => withName(() => 5 as never).add(["a"])).toThrow("returns 5");
    expect(() => withName(() => "..").add(["a"])).toThrow('returns ".."');
    expect(() => withName(() => "same").add(["a"])).toThrow('the retry topic "same" of "a" has the name');
    expect(() => withName((name, n) => (n === 1 ? `${name}-dlq` : `${name}-2`)).add(["a"])).toThrow("a-dlq");
    const shared = withName((_name, n) => `retry-${n}`);
    shared.add(["a"]);
    expect(() => shared.add(["b"])).toThrow('the retry topic "retry-1" of "b"');
    const named = new FailureTopics(deadLetter({ topic: () => "x".repeat(250) }));
    expect(() => named.add(["a"])).toThrow("deadLetter: topic returns");
  });
});
