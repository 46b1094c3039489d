// test: Java and kcat are in the middle of a topic's history when SeaweedFS fails. They wait, and then
// continue where they were.
import { describe, expect, it } from "vitest";
import { Producer } from "../../../client/index.ts";
import { startStallingRelay } from "../../backup/stalling-relay.ts";
import { kcat } from "../../conformance/clients/kcat-client.ts";
import { missingS3, startS3 } from "../../connect/servers/s3.ts";
import { skipWhen } from "../../parts/missing.ts";
import { ottla } from "../../process/command.ts";
import { runCluster } from "../../process/running-cluster.ts";
import { until } from "../../support/until.ts";
import { metricSum, topicMetric } from "./metrics.ts";
import { Reader, Writers } from "./numbered-records.ts";
import { missingJava } from "./programs.ts";

const MiB = 2 ** 20;
const topic = "history";
/** Twice what the broker's cache and kcat's queue hold together. */
const historyBytes = 250e6;
const pauseAt = 10_000;
const polling = { intervalMs: 200, retriesErrors: true };

describe("consumers that read history", skipWhen(missingS3 ?? missingJava ?? kcat.missing), () => {
  it.each(["is killed", "hangs"])(
    "neither skip nor reset when the store %s",
    { timeout: 300_000 },
    async (how) => {
      await using s3 = await startS3();
      using relay = await startStallingRelay(s3.port);
      await using running = await runCluster({
        brokers: 1,
        settings: {
          "ottla.remote.url": `s3://${await s3.createBucket()}`,
          "ottla.memory.budget.bytes": `${128 * MiB}`,
          "ottla.remote.upload.interval.ms": "1000",
          "log.retention.check.interval.ms": "500",
        },
        environment: s3.envFor("writer", how === "hangs" ? relay.port : s3.port),
      });
      const { cluster, admin } = running;
      const { bootstrap } = cluster;
      const configs = { "remote.storage.enable": true, "segment.bytes": 4 * MiB, "local.retention.bytes": 1 };
      await admin.createTopics([
        { name: topic, partitions: 2, configs },
        { name: "live", configs },
      ]);
      await using writers = new Writers(bootstrap, topic, 100e6);
      await until("the history is written", () => writers.hasWritten(historyBytes));
      const written = await writers.stop();
      const isRemote = async () => (await topicMetric(cluster, "local_bytes", topic)) < 20 * MiB;
      await until("the history is only in the bucket", isRemote, polling);

      await using java = new Reader("Java", bootstrap, topic, pauseAt);
      await using kcat = new Reader("kcat", bootstrap, topic, pauseAt);
      await until("both have begun", () => java.records >= pauseAt && kcat.records >= pauseAt);
      const errors = () => metricSum(cluster, "ottla_remote_errors_total").catch(() => 0);
      const errorsBefore = await errors();
      if (how === "hangs") relay.stalls = /^/;
      else await s3.kill();
      // This one finds the start of the log during the outage.
      await using late = new Reader("kcat", bootstrap, topic);
      const readers = [java, kcat, late];
      for (const reader of readers) reader.resume();
      await until("reads have failed", async () => (await errors()) >= errorsBefore + 4, polling);
      await expect
        .poll(() => ottla(["cluster", "status", "--bootstrap", bootstrap]))
        .toMatchObject({ code: 1, err: expect.stringContaining("s3://") });
      await using producer = new Producer({ bootstrap });
      await producer.send({ topic: "live", value: "writes continue" });
      for (const { client, program, records } of readers) {
        expect(program.process.exitCode, client).toBeNull();
        expect(records, client).toBeLessThan(historyBytes / 1_000);
      }

      if (how === "hangs") relay.stalls = null;
      else await s3.restart();
      for (const reader of readers) expect(await reader.counts(), reader.client).toEqual(written);
    },
  );
});
