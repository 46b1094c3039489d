// test: kcat and Kafka's tools log in with the files that `dev --secure` and `security init` write.
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { freeFirstPort } from "../../base/real/free-ports.ts";
import { Admin } from "../../client/index.ts";
import { DevCluster } from "../../tools/cli/launch/dev-cluster.ts";
import { javaClient } from "../conformance/clients/java-client.ts";
import { kcat } from "../conformance/clients/kcat-client.ts";
import { runToEnd } from "../deploy/chart.ts";
import { skipWhen } from "../parts/missing.ts";

describe("the generated client files", { timeout: 120_000 }, () => {
  let cluster: DevCluster;
  beforeAll(async () => {
    const path = { temporary: "ottla-client-files-" };
    const firstPort = await freeFirstPort("127.0.0.1", 1);
    cluster = await DevCluster.start({ path, brokers: 1, firstPort, settings: {}, secure: true });
    await cluster.ready({ timeoutMs: 60_000 });
    await using admin = new Admin(cluster.connection);
    await admin.createTopics([{ name: "orders" }]);
  }, 120_000);
  afterAll(() => cluster?.stop(), 60_000);

  it("work for kcat", skipWhen(kcat.missing), async () => {
    const file = join(cluster.folder.path, "security", "kcat.conf");
    const { stdout, stderr } = await runToEnd("kcat", ["-F", file, "-L", "-m", "30"], {});
    expect(stdout, stderr).toContain('topic "orders"');
  });

  it("work for Kafka's tools", skipWhen(javaClient.missing), async () => {
    const java = await javaClient.start(cluster.bootstrap);
    try {
      const args = ["--list", "--command-config", cluster.commandConfig];
      const listed = await java.call("tool", {
        tool: "org.apache.kafka.tools.TopicCommand",
        args,
        input: "",
      });
      expect(listed).toMatchObject({ status: 0, output: expect.stringContaining("orders") });
    } finally {
      await java.stop();
    }
  });
});
