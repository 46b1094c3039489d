// test: every offered API is sent in every version: without rights, with exactly the rights that it needs,
// and with each of them missing or denied.
import { beforeAll, expect, test } from "vitest";
import { apiByKey, apis, isLoginApi, type ServedApiName } from "../../proto/kafka/apis.ts";
import type { Acl } from "../../proto/security/acl.ts";
import { type GateCase, gateCases } from "./gate-cases.ts";
import { allow, deny, errorsIn, GateFixture, type Need } from "./gate-fixture.ts";

let fixture: GateFixture;
beforeAll(async () => {
  fixture = await GateFixture.start("auto.create.topics.enable=true");
});

const cases = Object.entries(gateCases).flatMap(([name, ofApi]) =>
  (ofApi as readonly GateCase<ServedApiName>[]).map((one) => ({
    ...one,
    name: name as ServedApiName,
    title: one.needs.map((need) => need.join(" ")).join(", ") || "nothing",
  })),
);

test("every offered API has a case", async () => {
  const { apiKeys } = (await fixture.send(
    "ApiVersions",
    { clientSoftwareName: "ottla", clientSoftwareVersion: "1" },
    3,
  ))!;
  const offered = apiKeys.map(({ apiKey }) => apiByKey(apiKey)!);
  // The connection itself answers the requests of a login.
  const gated = offered.filter((api) => !isLoginApi(api)).map(({ name }) => name);
  expect(gated.sort()).toEqual([...new Set(cases.map(({ name }) => name))].sort());
});

test.each(cases)(
  "$name needs $title",
  async ({ name, needs, or, errors = [], since, saysSince, request }) => {
    /** `refused`: the access that must be refused; null if none. */
    const check = async (acls: readonly Acl[], refused: Need | null): Promise<void> => {
      await fixture.setAcls(acls);
      const { serveFrom, max } = apis[name].offered;
      for (let version = since ?? serveFrom; version <= max; version++) {
        const body = await request(version, fixture);
        const { end } = fixture.node.image;
        fixture.events.length = 0;
        const response = await fixture.send(name, body, version);
        const where = `version ${version} with ${JSON.stringify(acls)}`;
        expect(response, where).not.toBeNull();
        expect(fixture.denials(), where).toEqual(refused === null ? [] : [refused]);
        if (refused === null) {
          expect(errors, where).toEqual(expect.arrayContaining(errorsIn(response)));
          continue;
        }
        const expected = version < (saysSince ?? 0) ? [] : [`${refused[1]}_AUTHORIZATION_FAILED`];
        expect(errorsIn(response), where).toEqual(expected);
        expect(
          fixture.events.filter(({ kind }) => kind === "change"),
          where,
        ).toEqual([]);
        expect(fixture.node.image.end, where).toBe(end);
      }
    };
    const exactly = needs.map((need) => allow(need));
    await check([], needs[0] ?? null);
    await check(exactly, null);
    if (or !== undefined) await check([allow(or)], null);
    for (const [at, need] of needs.entries()) {
      await check([...exactly, deny(need)], need);
      if (needs.length > 1) await check(exactly.toSpliced(at, 1), need);
    }
  },
);
