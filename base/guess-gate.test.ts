// test: how many guesses an address gets, and whom a guesser can disturb, in virtual time.
import { expect, it } from "vitest";
import { GuessGate, guessLimits } from "./guess-gate.ts";
import { realHashes } from "./real/hashes.ts";
import { createVirtualWorld } from "./virtual/world.ts";

const { free, slowedMax, intervalMs, forgetMs, waitingPerAddressMax, waitingMax } = guessLimits;

function start() {
  const world = createVirtualWorld({ seed: 1 });
  const { clock, random } = world.addNode("server").env;
  const gate = new GuessGate({ clock, random, hashes: realHashes });
  const checked: string[] = [];
  const responses: (boolean | "busy")[] = [];
  const send = (address: string, secret: string) => {
    const state: { answer: boolean | "busy" | "waiting" } = { answer: "waiting" };
    const verify = (): boolean => checked.push(secret) > 0 && secret.startsWith("right");
    void gate
      .check({ address, secret }, verify, (isRight) => isRight)
      .then((answer) => {
        state.answer = answer;
        responses.push(answer);
      });
    return state;
  };
  let guesses = 0;
  const guess = (address: string, count: number): void => {
    for (let index = 0; index < count; index++) send(address, `guess ${guesses++}`);
  };
  const atOnce = async (address: string, secret: string) => {
    const state = send(address, secret);
    await world.runFor(1);
    return state.answer;
  };
  return { world, gate, send, guess, atOnce, checked, responses };
}

it("checks one guess per second, however many are sent at once", async () => {
  const { world, guess, checked, responses } = start();
  for (let round = 0; round < 20; round++) {
    guess("10.0.0.1", 100);
    await world.runFor(intervalMs / 2);
  }
  expect(checked.length).toBeGreaterThanOrEqual(free + 9);
  expect(checked.length).toBeLessThanOrEqual(free + 10);
  expect(2_000 - responses.length).toBeLessThanOrEqual(slowedMax);
});

it("lets a guesser delay only those who share its address and have not logged in", async () => {
  const { world, send, guess, atOnce } = start();
  await atOnce("10.0.0.1", "right: ada");
  guess("10.0.0.1", 2_000);
  expect([await atOnce("10.0.0.1", "right: ada"), await atOnce("10.0.0.2", "right: bob")]).toEqual([
    true,
    true,
  ]);
  // That bob's password works elsewhere must not give it away here.
  expect(await atOnce("10.0.0.1", "right: bob")).toBe("busy");
  await world.runFor(intervalMs);
  const bob = send("10.0.0.1", "right: bob");
  await world.runFor((slowedMax + 1) * intervalMs);
  expect(bob.answer).toBe(true);
});

it("counts a repeated wrong secret once, and forgets an address after a quiet minute", async () => {
  const { world, guess, atOnce } = start();
  for (let count = 0; count < 4 * free; count++) expect(await atOnce("10.0.0.1", "outdated")).toBe(false);
  expect(await atOnce("10.0.0.1", "right")).toBe(true);
  guess("10.0.0.1", free);
  expect(await atOnce("10.0.0.1", "right, but new")).toBe("waiting");
  await world.runFor(forgetMs + 3 * intervalMs);
  expect([await atOnce("10.0.0.1", "one"), await atOnce("10.0.0.1", "two")]).toEqual([false, false]);
});

it("takes a /64 of IPv6 for one address", async () => {
  const { guess, atOnce } = start();
  for (let host = 1; host <= free; host++) guess(`2001:db8::${host}`, 1);
  expect(await atOnce("2001:db8:0:0:1:2:3:4", "right")).toBe("waiting");
  expect(await atOnce("2001:db8:0:1::1", "right")).toBe(true);
});

it("bounds the requests that wait, but always admits one from another address", async () => {
  const { world, send, guess, atOnce, responses } = start();
  const addresses = Array.from({ length: 6 }, (_, index) => `10.0.0.${index}`);
  for (const address of addresses) guess(address, free);
  await world.runFor(1);
  responses.length = 0;
  const sent = 2 * waitingPerAddressMax;
  for (const address of addresses) for (let count = 0; count < sent; count++) send(address, "the same");
  await world.runFor(1);
  expect(addresses.length * sent - responses.length).toBeLessThanOrEqual(waitingMax + addresses.length);
  expect(await atOnce("10.0.1.1", "right")).toBe(true);
});

it("continues after a check that throws", async () => {
  const { gate, atOnce } = start();
  const broken = () => Promise.reject(new Error("broken"));
  await expect(gate.check({ address: "a", secret: "right" }, broken, () => true)).rejects.toThrow("broken");
  expect(await atOnce("a", "right")).toBe(true);
});
