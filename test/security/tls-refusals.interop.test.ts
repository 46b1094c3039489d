// test: Kafka's Java client fails at once, and does not retry until it times out, when a listener refuses its
// TLS. This depends on the alerts and answers that the listener sends before it closes.
import { describe, expect, it, onTestFinished } from "vitest";
import { issueCertificate, type KeyPair } from "../../base/real/tls/authority.ts";
import type { ProcessClient } from "../conformance/clients/foreign-client.ts";
import { javaClient } from "../conformance/clients/java-client.ts";
import { skipWhen } from "../parts/missing.ts";
import { TlsNode } from "./tls-node.ts";

describe("Kafka's Java client", { ...skipWhen(javaClient.missing), timeout: 180_000 }, () => {
  it("fails at once with an expired or missing certificate, or on a plain port", async () => {
    await using node = await TlsNode.launch();
    await node.logged("node started");
    const toSecure = await javaClient.start(node.secure);
    const toPlain = await javaClient.start(node.plain);
    onTestFinished(async () => void (await Promise.all([toSecure.stop(), toPlain.stop()])));
    const listTopics = async (java: ProcessClient, version: string, own: KeyPair | null) => {
      const lines = [
        "security.protocol=SSL",
        `ssl.enabled.protocols=${version}`,
        "ssl.truststore.type=PEM",
        `ssl.truststore.location=${node.file("trusted.pem", node.ca.certificate)}`,
        ...(own
          ? [
              "ssl.keystore.type=PEM",
              `ssl.keystore.location=${node.file("own.pem", own.key + own.certificate)}`,
            ]
          : []),
      ];
      const args = ["--list", "--command-config", node.file("client.properties", lines.join("\n"))];
      return java.call("tool", { tool: "org.apache.kafka.tools.TopicCommand", args, input: "" });
    };
    const refused = { status: 1, output: expect.stringMatching(/SSL handshake failed|post-handshake/) };
    const valid = await issueCertificate(node.ca, { commonName: "app" });
    const expired = await issueCertificate(node.ca, { commonName: "app", days: -1 });
    for (const version of ["TLSv1.2", "TLSv1.3"]) {
      expect(await listTopics(toSecure, version, valid)).toMatchObject({ status: 0 });
      expect(await listTopics(toSecure, version, expired)).toMatchObject(refused);
      expect(await listTopics(toSecure, version, null)).toMatchObject(refused);
      expect(await listTopics(toPlain, version, valid)).toMatchObject(refused);
    }
  });
});
