// shell: asks the bootstrap servers which voters are missing. It does not log in, because a broker that has
// started without a quorum can neither check passwords nor list the other brokers.
import type { ClientEnv } from "../../../base/ports/env.ts";
import { Connection, softwareName, softwareVersion } from "../../../client/connection/connection.ts";
import { type ConnectionConfig, parseBootstrap } from "../../../client/options/connection-options.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { probeSettings } from "./reachability.ts";

const timeoutMs = 2_000;

/** One server's report, with the next step. Empty if none has one, as with Apache Kafka. Never rejects. */
export async function missingVotersText(env: ClientEnv, config: ConnectionConfig): Promise<string[]> {
  const settings = { ...probeSettings(config, timeoutMs), sasl: null };
  const body = {
    clientSoftwareName: softwareName,
    clientSoftwareVersion: softwareVersion,
    asksForQuorum: true,
  };
  const reports = parseBootstrap(config.bootstrap).map(async (address) => {
    const connection = await Connection.open(env, address, settings);
    const { quorumProblem } = await connection
      .request(apis.ApiVersions, body)
      .finally(() => connection.close());
    if (quorumProblem === "") throw new Error("this server reports no missing voters");
    return [quorumProblem];
  });
  return await Promise.any(reports).catch(() => []);
}
