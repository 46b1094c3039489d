// test: a body that would block the console's process is refused before it is parsed.
import { expect, it } from "vitest";
import { Cluster } from "../../testing/index.ts";
import { testConsole, testToken } from "./api-client.ts";
import { send } from "./security-fixture.ts";

it("refuses JSON with very many values, but not text that looks like it", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  await using shown = await testConsole({ connection: { bootstrap: cluster.bootstrap }, isReadOnly: true });
  const post = async (path: string, json: unknown): Promise<string> =>
    (await send({ url: shown.url, token: testToken }, { method: "POST", path }, {}, json)).body;
  const many = Array(300_000).fill({});
  const json = JSON.stringify(many);
  expect(await post("/api/read/groups/one", many)).toContain("at most 500000 values");
  expect(await post("/api/read/benchmark/result", { json })).toContain("at most 500000 values");
  expect(await post("/api/read/groups/one", { group: `"${json}` })).toContain("group should be text");
});
