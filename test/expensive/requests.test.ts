// test: the most expensive requests of every API that brokers serve, from a user with all rights and from one
// without any. Each is answered or refused, no broker's heap of 256 MB fills up, no thread is held for long,
// and no leader moves. OTTLA_EXPENSIVE=all fills every list in every way; any value prints the holds.
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { limits } from "../../base/limits.ts";
import { type ApiDefinition, type ApiName, apis } from "../../proto/kafka/apis.ts";
import { decodeResponse } from "../../proto/kafka/frames.ts";
import { craftedCases } from "./crafted-requests.ts";
import { apiCases, buildRequest, type GeneratedCase, generatedCases } from "./generated-requests.ts";
import { RequestFixture, type User } from "./request-fixture.ts";
import { holdMaxMs } from "./thread-hold.ts";

const served = (Object.keys(apis) as ApiName[]).filter((name) => apis[name].offered !== null);
const runsAll = process.env.OTTLA_EXPENSIVE === "all";

let fixture: RequestFixture;
let leaders: string[];

beforeAll(async () => {
  // On a busy machine, the default timeouts would move leaders without any request. `holdMaxMs` is the strict
  // check, because it counts CPU time.
  const timeouts = {
    "broker.session.timeout.ms": "30000",
    "ottla.session.disconnect.grace.ms": "30000",
    "controller.quorum.election.timeout.ms": "20000",
    "offsets.commit.timeout.ms": "30000",
    "replica.lag.time.max.ms": "30000",
  };
  fixture = await RequestFixture.start({ settings: timeouts });
  leaders = await fixture.leaders();
}, 300_000);

afterAll(() => fixture?.[Symbol.asyncDispose]());

/** Returns the responses; null where the broker has closed the connection. */
async function send(api: ApiName, user: User, frames: readonly Uint8Array[], what: string) {
  using connection = await fixture.connect(apiCases[api]?.to ?? "controller", user);
  const sendAll = () => Promise.all(frames.map((frame) => connection.send(frame)));
  const { result, heldMs } = await fixture.holds.during(fixture.pids, sendAll);
  if (process.env.OTTLA_EXPENSIVE !== undefined) console.log(`${api}, ${what}, ${user}: ${heldMs} ms`);
  expect.soft(heldMs, `${what}, from ${user}`).toBeLessThan(holdMaxMs);
  return result;
}

/** Without OTTLA_EXPENSIVE: the longest strings, distinct items in the first list, repeats in its deepest. */
function chosenCases(api: ApiName): [GeneratedCase, User[]][] {
  const all = generatedCases(api);
  if (runsAll) return all.map((one) => [one, ["nobody", "admin"]]);
  const distinct = all.find(({ filling }) => filling === "distinct");
  const repeated = all
    .filter(({ filling, path }) => filling === "repeated" && path[0] === distinct!.path[0])
    .reduce<GeneratedCase | undefined>(
      (best, one) => (one.path.length > (best?.path.length ?? 0) ? one : best),
      undefined,
    );
  const chosen: [GeneratedCase | undefined, User[]][] = [
    [all[0], ["nobody", "admin"]],
    [distinct, ["admin"]],
    [distinct && { ...distinct, itemsMax: Math.min(distinct.itemsMax, limits.requestTopicsMax) }, ["nobody"]],
    [repeated, ["admin"]],
  ];
  return chosen.filter((one): one is [GeneratedCase, User[]] => one[0] !== undefined);
}

function errorsIn(value: unknown): unknown[] {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return [];
  if ("errorCode" in value && value.errorCode !== 0) return [value];
  return Object.values(value).flatMap(errorsIn);
}

it("has cases for every API that is served", () => {
  expect(Object.keys(apiCases).sort()).toEqual(served.toSorted());
});

describe.each(served)("%s", { timeout: 600_000 }, (api) => {
  it("answers requests whose lists and strings are filled to the limits", async () => {
    for (const [generated, users] of chosenCases(api)) {
      const { version, path, filling, itemsMax } = generated;
      const what = `version ${version}, ${filling} ${path.join(".") || "strings"}, up to ${itemsMax}`;
      const frame = buildRequest(fixture, generated);
      for (const user of users) expect.soft(await send(api, user, [frame], what), what).not.toContain(null);
    }
  });

  for (const crafted of craftedCases.filter((one) => one.api === api)) {
    it(`${crafted.isRefused ? "refuses" : "answers"} ${crafted.name}`, async () => {
      const responses = await send(api, crafted.user ?? "admin", await crafted.frames(fixture), crafted.name);
      expect(responses.includes(null)).toBe(crafted.isRefused === true);
      const definition: ApiDefinition = apis[api];
      for (const frame of crafted.succeeds ? responses : [])
        expect(errorsIn(decodeResponse(definition, definition.offered!.max, frame!)).slice(0, 3)).toEqual([]);
    });
  }
});

it("has moved no leader and logged no error", { timeout: 60_000 }, async () => {
  expect(await fixture.leaders()).toEqual(leaders);
  expect(fixture.loggedErrors()).toEqual([]);
});
