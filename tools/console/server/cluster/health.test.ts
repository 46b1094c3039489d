// test: what the banner says, and when it marks metadata as unreliable.
import { expect, it } from "vitest";
import { healthOf } from "./health.ts";

it.each([
  [["up", "fenced"], false, undefined, false],
  [["up", "down"], false, "Broker 2 is down.", false],
  [["up", "silent"], true, "Broker 2 is not answering, and there is no controller.", true],
  [["up", "up"], true, "There is no controller.", false],
] as const)(
  "describes brokers that are %j (no controller: %s)",
  (states, lacksController, title, isStalled) => {
    const brokers = states.map((state, at) => ({ id: at + 1, state }));
    const health = healthOf({ unreachable: null, brokers, lacksController });
    expect([health.banner?.title, health.isStalled]).toEqual([title, isStalled]);
  },
);
