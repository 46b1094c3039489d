// test: a key whose schema has not arrived is not an invalid key, so the query can be repeated.
import { expect, it } from "vitest";
import { ClientError, string, topic } from "../../client/index.ts";
import { Streams } from "../index.ts";
import type { LocalQueries } from "./local-queries.ts";
import { writeMessage } from "./query-protocol.ts";
import { QueryResponder } from "./query-responder.ts";
import { encodeKey, resolveTarget } from "./query-target.ts";

function missing(): never {
  throw new ClientError("REGISTRY_UNAVAILABLE", "a schema has not arrived");
}

it("an instance that lacks the schema of a key is unavailable", async () => {
  const app = new Streams("test");
  const key = { name: "waiting", encode: missing, decode: missing };
  const table = app.table(topic("t", { key, value: string() }), { name: "t" });
  const target = resolveTarget("test", app.graph, table);
  const responder = new QueryResponder(app.graph, "1", {} as LocalQueries);
  const body = writeMessage({ kind: "lookup", target: target.id, key: "AA==" });
  const response = await responder.respond({ path: "/query?topology=1", body }, new AbortController().signal);
  expect(response.status).toBe(503);
  expect(() => encodeKey("get", "t", target.key, "a")).toThrow(
    expect.objectContaining({ code: "STORE_UNAVAILABLE" }),
  );
});
