// test: makes the last report of a stopped mirror an hour older, instead of waiting for its silence to count.
import { realClientEnv } from "../../base/real/client-env.ts";
import type { ConnectionConfig } from "../../client/options/connection-options.ts";
import { connectEnd } from "../../tools/operations/mirror/ends.ts";
import { alterMirrors, changeOf, describeMirrors } from "../../tools/operations/mirror/mirror-calls.ts";

export async function ageMirrors(connection: ConnectionConfig): Promise<void> {
  const calls = connectEnd(realClientEnv(), connection);
  try {
    const { topics, nowMs } = await describeMirrors(calls);
    const times = { reportedMs: nowMs - 3_600_000, caughtUpMs: nowMs - 3_600_000 };
    await alterMirrors(
      calls,
      topics.map((one) => changeOf(one, times)),
    );
  } finally {
    await calls.cluster.close();
  }
}
