// test: chains of refused connections are shortened, and other causes are kept.
import { expect, it } from "vitest";
import { plainMessage } from "./plain-message.ts";

const start = "describe topics: not done within 8000 ms: Metadata: no broker responded: ";
const refused = (port: number): string => `connect to b:${port}: connect ECONNREFUSED 127.0.0.1:${port}`;

it("says in one sentence that all brokers refuse", () => {
  expect(plainMessage(`${start}${refused(1)}; ${refused(2)}`)).toBe("No broker accepts connections.");
});

it("keeps any other cause", () => {
  const other = "connect to b:2: certificate has expired";
  expect(plainMessage(`${start}${other}; ${refused(1)}`)).toBe(`${start}${other}; b:1 refuses connections`);
});
