// test: `ottla cluster status` names a store that is set up wrongly, without any tiered topic.
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { missingS3, type S3Server, startS3 } from "../../connect/servers/s3.ts";
import { skipWhen } from "../../parts/missing.ts";
import { ottla } from "../../process/command.ts";
import { type RunningCluster, runCluster, temporaryFolder } from "../../process/running-cluster.ts";

const slow = { timeout: 120_000 };
/** Includes the command's own start, on a busy machine. */
const withinSeconds = { timeout: 15_000 };

const statusOf =
  ({ cluster }: RunningCluster) =>
  () =>
    ottla(["cluster", "status", "--bootstrap", cluster.bootstrap]);

/** Returns the problems. */
async function named(running: RunningCluster, problem: RegExp): Promise<string> {
  let text = "";
  const status = async () => {
    const end = await statusOf(running)();
    text = end.out + end.err;
    return end;
  };
  await expect.poll(status, withinSeconds).toMatchObject({ code: 1, err: expect.stringMatching(problem) });
  return text;
}

describe("on S3, cluster status names", skipWhen(missingS3), () => {
  let s3: S3Server;
  beforeAll(async () => {
    s3 = await startS3();
  }, 180_000);
  afterAll(() => s3?.[Symbol.asyncDispose]());

  const start = (bucket: string, environment: Record<string, string>) =>
    runCluster({ brokers: 1, settings: { "ottla.remote.url": `s3://${bucket}/cluster` }, environment });

  it("wrong keys, without showing them", slow, async () => {
    const environment = { ...s3.envFor("writer"), AWS_SECRET_ACCESS_KEY: "mistyped-secret" };
    await using running = await start(await s3.createBucket(), environment);
    const text = await named(running, /broker 1: .*SignatureDoesNotMatch.*AWS_SECRET_ACCESS_KEY/);
    expect(text).not.toContain("mistyped-secret");
  });

  it("keys that may only read", slow, async () => {
    await using running = await start(await s3.createBucket(), s3.envFor("reader"));
    await named(running, /broker 1: .*s3:PutObject/);
  });

  it("a missing bucket, until it is created", slow, async () => {
    // SeaweedFS would create the bucket for an admin.
    await using running = await start("missing", s3.envFor("writer"));
    await named(running, /broker 1: .*s3:\/\/missing.*create the bucket/);
    await s3.createBucket("missing");
    await expect.poll(statusOf(running)).toMatchObject({ code: 0, err: "" });
  });

  it("a broker with another bucket", slow, async () => {
    const buckets = [await s3.createBucket(), await s3.createBucket()];
    await using running = await runCluster({
      brokers: 2,
      settingsOf: ({ id }) => ({ "ottla.remote.url": `s3://${buckets[id - 1]}` }),
      environment: s3.envFor("writer"),
    });
    await named(running, /broker \d: .*s3:\/\/lake.*same/);
  });
});

it("cluster status names a folder that the brokers do not share", slow, async () => {
  using folder = temporaryFolder("ottla-unshared-");
  const own = (id: number): string => join(folder.path, `own-${id}`);
  for (const id of [1, 2, 3]) mkdirSync(own(id));
  await using running = await runCluster({
    brokers: 3,
    settingsOf: ({ id }) => ({ "ottla.remote.url": own(id) }),
  });
  await named(running, /broker \d: .*own-\d.*share/);
});
