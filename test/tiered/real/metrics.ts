// test: reads the brokers' metrics.
import type { DevCluster } from "../../../tools/cli/launch/dev-cluster.ts";

/** The sum over all running brokers of the series that start with `prefix`. Throws if there is none. */
export async function metricSum(cluster: DevCluster, prefix: string): Promise<number> {
  const pages = await Promise.all(
    [...cluster.running.keys()].map(async (id) =>
      (await fetch(`http://${cluster.broker(id).http}/metrics`)).text(),
    ),
  );
  const lines = pages.flatMap((page) => page.split("\n")).filter((line) => line.startsWith(prefix));
  if (lines.length === 0) throw new Error(`no broker reports ${prefix}`);
  return lines.reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
}

export function topicMetric(
  cluster: DevCluster,
  name: "bytes" | "local_bytes" | "upload_lag_bytes",
  topic: string,
): Promise<number> {
  return metricSum(cluster, `ottla_remote_${name}{topic="${topic}"`);
}
