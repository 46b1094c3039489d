// test: whom the monitoring port serves, depending on the node's other security settings.
import { expect, it, onTestFinished } from "vitest";
import { realClientEnv } from "../../base/real/client-env.ts";
import { resolveConfig } from "../config/node-config.ts";
import { NodeTls } from "../security/node-tls.ts";
import { NodeTimeline } from "../timeline/timeline.ts";
import { monitoringSecurity } from "./http-security.ts";
import { startHttpServer } from "./server.ts";

const env = realClientEnv();
const authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
const sasl = ["listeners=SASL_PLAINTEXT://127.0.0.1:9092", "sasl.enabled.mechanisms=SCRAM-SHA-512"];

function securityOf(overrides: readonly string[]) {
  const config = resolveConfig({ environment: {}, overrides: ["node.id=1", ...overrides] });
  return monitoringSecurity(config, env, new NodeTls(config.values, env));
}

it.each<[string, string[], number]>([
  ["0.0.0.0", [], 200],
  ["0.0.0.0", [authorizer], 403],
  ["0.0.0.0", sasl, 403],
  ["0.0.0.0", [authorizer, "ottla.http.allow.anonymous=true"], 200],
  ["127.0.0.1", [authorizer], 200],
])("on %s with %j and no logins, answers /metrics and /timeline with %i", async (host, overrides, status) => {
  const server = await startHttpServer({
    ...securityOf(overrides),
    host,
    port: 0,
    notReady: () => [],
    metrics: async () => "",
    timeline: new NodeTimeline(env, 1).source("life"),
  });
  onTestFinished(server.close);
  const statusOf = async (path: string) =>
    (await fetch(`http://127.0.0.1:${server.address.port}${path}`)).status;
  expect(await Promise.all(["/metrics", "/timeline", "/readyz"].map(statusOf))).toEqual([
    status,
    status,
    200,
  ]);
});

it("warns about an open port unless that is intended", () => {
  expect(securityOf([]).exposureWarning).toContain("anyone who can reach ottla.http.listener");
  expect(securityOf(["ottla.http.allow.anonymous=true"]).exposureWarning).toBeNull();
});

it("refuses settings that it cannot honour", () => {
  expect(() => securityOf(["ottla.http.tls=true"])).toThrow("has no certificate");
  expect(() => securityOf(["ottla.http.token.file=no-such-file"])).toThrow(/^ottla.http.token.file: /);
});
