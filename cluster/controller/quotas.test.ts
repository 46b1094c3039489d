// test: changes of client quotas.
import { describe, expect, it } from "vitest";
import { ErrorCode } from "../../proto/errors.ts";
import { DecisionHarness } from "../../test/support/controller/decision-harness.ts";
import { quotaEntryOf as entry } from "../../test/support/controller/security-requests.ts";
import { decideAlterQuotas } from "./quotas.ts";

type Entry = ReturnType<typeof entry>;

function setUp() {
  const harness = DecisionHarness.withBrokers(1);
  const alter = (entries: Entry[], validateOnly = false) =>
    harness.commit(decideAlterQuotas(harness.image, { entries, validateOnly })).entries;
  return { harness, alter, quotas: () => [...harness.image.quotas.values()] };
}

const alice = { user: "alice" };
const rate = { producer_byte_rate: 1000 };

describe("AlterClientQuotas", () => {
  it("sets and removes limits, and tells the default entity from a missing and an empty one", () => {
    const { alter, quotas } = setUp();
    const entities = [alice, { ...alice, clientId: null }, { ...alice, clientId: "" }];
    alter(entities.map((entity) => entry(entity, { ...rate, request_percentage: 0.5 })));
    alter([entry(alice, { producer_byte_rate: null }), entry(entities[2]!, { producer_byte_rate: 5 })]);
    expect(quotas()).toStrictEqual([
      { entity: alice, limits: { request_percentage: 0.5 } },
      { entity: entities[1], limits: { ...rate, request_percentage: 0.5 } },
      { entity: entities[2], limits: { producer_byte_rate: 5, request_percentage: 0.5 } },
    ]);
    alter([entry(alice, { request_percentage: null })]);
    expect(quotas()).toHaveLength(2);
  });

  it("writes nothing for a repeated change, a missing limit or a validation", () => {
    const { harness, alter } = setUp();
    alter([entry(alice, rate)]);
    const { image } = harness;
    const results = [
      ...alter([entry(alice, rate), entry({ user: "bob" }, { consumer_byte_rate: null })]),
      ...alter([entry({ ip: "::1" }, { connection_creation_rate: 3 })], true),
    ];
    expect(results.map(({ errorCode }) => errorCode)).toEqual([0, 0, 0]);
    expect(harness.image).toBe(image);
  });

  const { ops, entity: parts } = entry(alice, rate);
  it.each<[string, Entry]>([
    ["not a quota of users", entry(alice, { ...rate, produce_rate: 1 })],
    ["not a quota of users", entry(alice, { connection_creation_rate: 1 })],
    ["not a quota of IP addresses", entry({ ip: null }, rate)],
    ["greater than 0", entry(alice, { producer_byte_rate: 0 })],
    ["greater than 0", entry(alice, { request_percentage: Number.NaN })],
    ["greater than 0", entry(alice, { request_percentage: Number.POSITIVE_INFINITY })],
    ["a whole number", entry(alice, { consumer_byte_rate: 1.5 })],
    ["cannot be combined", entry({ ...alice, ip: "192.0.2.1" }, rate)],
    ["is not an IP address", entry({ ip: "example.org" }, { connection_creation_rate: 1 })],
    ["the entity is empty", entry({}, rate)],
    ["is not an entity type", { ops, entity: [{ entityType: "group", entityName: "g" }] }],
    ["user is given twice", { ops, entity: [...parts, ...parts] }],
    ["changes producer_byte_rate twice", { ops: [...ops, ...ops], entity: parts }],
  ])("refuses an entry as a whole: %s", (text, invalid) => {
    const { alter, quotas } = setUp();
    expect(alter([invalid, entry({ user: null }, rate)])).toMatchObject([
      { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: expect.stringContaining(text) },
      { errorCode: ErrorCode.NONE },
    ]);
    expect(quotas()).toEqual([{ entity: { user: null }, limits: rate }]);
  });

  it("refuses an entity that is named twice, in any order of its parts", () => {
    const { alter, quotas } = setUp();
    const one = entry({ ...alice, clientId: "app" }, rate);
    const results = alter([one, { ...one, entity: one.entity.toReversed() }]);
    expect(results.map(({ errorCode }) => errorCode)).toEqual([42, 42]);
    expect(quotas()).toEqual([]);
  });
});
