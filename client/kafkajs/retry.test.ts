// test: retries beside those of kafkajs: how many, how far apart, and with which error they end.
import { expect, it } from "vitest";
import { innerModule, visible } from "../../test/kafkajs/links.ts";
import { retrySettings, withRetries } from "./retry.ts";

const createRetry = innerModule("retry");

it("has the defaults of kafkajs", () => {
  const defaults = innerModule(process.env.NODE_ENV === "test" ? "retry/defaults.test" : "retry/defaults");
  expect(retrySettings(null)).toEqual(defaults);
});

it.each([
  [{ retries: 3, multiplier: 2, maxRetryTime: 5 }, new Error("transient")],
  [{ retries: 0 }, new Error("transient")],
  [{ retries: "2", multiplier: "3" }, new Error("transient", { cause: new Error("inner") })],
  [{}, new TypeError("a bug")],
  [{}, Object.assign(new Error("final", { cause: new Error("inner") }), { retriable: false })],
])("fails like kafkajs with %o and %s", async (given, error) => {
  const options = { initialRetryTime: 2, factor: 0, ...given } as object;
  const attempts: Record<string, object[]> = { theirs: [], ours: [] };
  const fail = (side: string, progress: object): Promise<never> => {
    attempts[side]!.push(progress);
    return Promise.reject(error);
  };
  const theirs = await createRetry(options)((_: unknown, retryCount: number, retryTime: number) =>
    fail("theirs", { retryCount, retryTime }),
  ).catch(visible);
  expect(await withRetries(options, (progress) => fail("ours", progress)).catch(visible)).toEqual(theirs);
  expect(attempts.ours).toEqual(attempts.theirs);
});
