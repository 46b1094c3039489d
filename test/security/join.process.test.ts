// test: `ottla broker join` does not add an open broker to a secured cluster whose nodes talk in plain text.
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { Admin } from "../../client/index.ts";
import { runCommand } from "../process/command.ts";
import { adminPassword, type SecuredNode, startSecuredNode } from "./secured-node.ts";

let node: SecuredNode;
beforeAll(async () => {
  node = await startSecuredNode();
}, 100_000);
afterAll(() => node?.[Symbol.asyncDispose]());

function join(port: number, settings: readonly string[]) {
  const login = [
    "security.protocol=SASL_PLAINTEXT",
    "sasl.mechanism=SCRAM-SHA-512",
    "sasl.username=admin",
    `sasl.password=${adminPassword}`,
  ];
  return runCommand([
    ...["broker", "join", "2", "--data", `${node.files.folder}/two`, "--port", String(port)],
    ...["--bootstrap", node.addresses.SASL_PLAINTEXT],
    ...["--command-config", node.files.write("client.properties", login.join("\n"))],
    ...settings.flatMap((setting) => ["--set", setting]),
  ]);
}

it("joins only with its own listeners and an authorizer", { timeout: 120_000 }, async () => {
  const port = await freeFirstPort("127.0.0.1", 1);
  const bootstrap = `127.0.0.1:${port}`;
  const logins = [`listeners=SASL_PLAINTEXT://${bootstrap}`, "sasl.enabled.mechanisms=SCRAM-SHA-512"];
  for (const [settings, missing] of [
    [[], "--set listeners="],
    [logins, "--set authorizer.class.name="],
  ] as const) {
    await using refused = join(port, settings);
    await vi.waitUntil(() => /--set|node started/.test(refused.output()), 30_000);
    expect(refused.output()).toContain(missing);
  }

  const authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";
  await using _joined = join(port, [...logins, authorizer, "super.users=User:admin"]);
  await node.admin.alterUsers([{ name: "guest", password: "guest-password" }]);
  const sasl = { mechanism: "scram-sha-512", username: "guest", password: "guest-password" } as const;
  await using guest = new Admin({ bootstrap, sasl });
  await expect(guest.describeAcls()).rejects.toThrow(/User:guest/);
});
