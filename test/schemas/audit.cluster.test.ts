// test: every route that writes leaves an audit event, in the brokers' registry and in a standalone one.
import { expect, it, vi } from "vitest";
import type { LogFields } from "../../base/ports/log.ts";
import { realClientEnv } from "../../base/real/client-env.ts";
import { FileLogins } from "../../base/real/http-logins.ts";
import { realLog } from "../../base/real/log.ts";
import { realThreads } from "../../base/real/threads.ts";
import { jsonRequest } from "../../registry/core/memory-registry.ts";
import { allRoutes, classify, type Route } from "../../registry/core/routes.ts";
import { serveRegistry } from "../../registry/standalone/serve.ts";
import { Cluster } from "../../testing/index.ts";
import { PemFiles } from "../security/pem-files.ts";
import { basic, call, schemaNamed } from "./registry-calls.ts";

vi.setConfig({ testTimeout: 120_000 });

const config = { compatibility: "NONE", defaultMetadata: { properties: { key: "hunter2" } } };
const cases: readonly (readonly [route: Route, request: string, result: string, body?: object])[] = [
  ["POST /subjects/S/versions", "POST /subjects/a/versions", "id 1, version 1", schemaNamed("a")],
  ["PUT /config", "PUT /config", "compatibility NONE", config],
  ["POST /subjects/S/versions", "POST /subjects/a/versions", "id 2, version 2", schemaNamed("b")],
  ["DELETE /config", "DELETE /config", "reset"],
  ["PUT /config/S", "PUT /config/a", "compatibility NONE", config],
  ["DELETE /config/S", "DELETE /config/a", "reset"],
  ["PUT /mode", "PUT /mode", "mode READONLY", { mode: "READONLY" }],
  ["DELETE /mode", "DELETE /mode", "reset"],
  ["PUT /mode/S", "PUT /mode/a?force=true", "mode IMPORT", { mode: "IMPORT" }],
  ["DELETE /mode/S", "DELETE /mode/a", "reset"],
  ["DELETE /subjects/S/versions/V", "DELETE /subjects/a/versions/latest", "deleted version 2"],
  ["DELETE /subjects/S", "DELETE /subjects/a", "deleted version 1"],
  ["DELETE /subjects/S", "DELETE /subjects/a?permanent=true", "deleted version 1, 2"],
];
const expected = cases.map(([, what, result]) => ({
  principal: "User:ada",
  host: "127.0.0.1",
  what,
  result,
}));

/** Sends all cases, between requests that change nothing. */
async function change(url: string, options: Parameters<typeof call>[3]): Promise<void> {
  for (const [, request, , body] of cases) {
    // Slashes at the start are ignored, and must not push the subject out of the event.
    const padded = request.replace("DELETE /subjects", `DELETE ${"/".repeat(2_000)}subjects`);
    const { status, json } = await call(url, padded, body, options);
    expect(status, json.message).toBe(200);
    if (request.startsWith("POST")) expect((await call(url, request, body, options)).status).toBe(200);
  }
  expect((await call(url, "DELETE /subjects/missing", undefined, options)).status).toBe(404);
}

it("has a case for every route that writes", () => {
  const writing = allRoutes.filter((route) => {
    const [method, path] = route.replace("/V", "/1").split(" ");
    return classify(jsonRequest(method!, path!)).kind === "write";
  });
  expect(new Set(cases.map(([route]) => route))).toEqual(new Set(writing));
});

it("the brokers record each change at any log level, and one whose outcome is unknown", async () => {
  const settings = {
    "ottla.log.level": "error",
    "broker.session.timeout.ms": 60_000,
    "replica.lag.time.max.ms": 60_000,
  };
  await using cluster = await Cluster.start({ brokers: 3, secure: true, settings });
  const { ssl, sasl } = await cluster.addUser("ada", { roles: ["admin"] });
  const options = { ca: ssl.ca, headers: basic("ada", sasl.password) };
  const events = () => cluster.log.map(({ fields }) => fields).filter(({ api }) => api === "SchemaRegistry");
  await change(cluster.schemaRegistry, options);
  expect(events()).toMatchObject(expected);
  expect(JSON.stringify(events())).not.toContain("hunter2");

  // The leader appends the record, but a follower does not confirm it.
  const leader = cluster.leaderOf("_schemas");
  const follower = cluster.brokers.find(({ id }) => id !== leader.id && id !== cluster.controllerId())!;
  await follower.pause();
  const { json } = await call(leader.schemaRegistry, "PUT /config/late", config, options);
  await follower.resume();
  expect(json.message).toContain("may still take effect");
  expect(events().at(-1)).toMatchObject({
    what: "PUT /config/late",
    result: expect.stringMatching(/^unknown/),
  });
});

it("the standalone node that is asked and the writer record each change, at any log level", async () => {
  await using cluster = await Cluster.start({ brokers: 1 });
  using files = await PemFiles.create();
  const passwords = { setting: "--password-file", path: files.write("passwords", "ada=ada-pw") };
  const start = (lines: LogFields[]) => {
    const destination = { write: (line: string) => void lines.push(JSON.parse(line)) };
    const log = realLog({ level: "error", format: "json", fields: {}, destination });
    return serveRegistry({
      env: { ...realClientEnv(), threads: realThreads, log },
      connection: cluster.connection,
      topic: "schemas",
      groupId: "schemas",
      host: "127.0.0.1",
      port: 0,
      logins: new FileLogins({ passwords, tokens: null, writers: null, onReloadFailure: () => {} }),
    });
  };
  const lines: LogFields[][] = [[], []];
  await using one = await start(lines[0]!);
  await using other = await start(lines[1]!);
  const [ofWriter, ofAsked] = one.isWriter() ? lines : lines.toReversed();
  await change((one.isWriter() ? other : one).url, { headers: basic("ada", "ada-pw") });
  expect(ofAsked).toMatchObject(expected);
  expect(ofAsked!.filter((line) => "forwarded" in line)).toEqual([]);
  expect(ofWriter).toMatchObject(expected.map((event) => ({ ...event, forwarded: true })));
  expect(JSON.stringify(lines)).not.toMatch(/hunter2|ada-pw/);
});
