// shell: asks a broker which principal a login or certificate maps to.
import type { ClientEnv } from "../../../base/ports/env.ts";
import type { Address } from "../../../base/ports/network.ts";
import type { Connection } from "../../../client/connection/connection.ts";
import { sslOf } from "../../../client/options/address-scheme.ts";
import {
  addressText,
  type ConnectionConfig,
  parseBootstrap,
  readConnection,
} from "../../../client/options/connection-options.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { firstToAnswer } from "../status/first-to-answer.ts";

export interface OwnLogin {
  /** Null if the broker does not report it and the login does not tell. */
  readonly principal: string | null;
  /** Only Ottla's brokers report the principal. Another broker's settings may map it to another name. */
  readonly isConfirmed: boolean;
  readonly broker: string;
  readonly protocol: string;
  readonly mechanism: string | null;
  /** How the client describes its login. */
  readonly assumed: string;
}

/** Asks the first bootstrap server that answers. */
export async function describeOwnLogin(env: ClientEnv, config: ConnectionConfig): Promise<OwnLogin> {
  const settings = readConnection("ottla", config);
  const ask = async (connection: Connection, address: Address): Promise<OwnLogin> => {
    const response = connection.offers(apis.DescribeCluster, 0)
      ? await connection.request(apis.DescribeCluster, { asksForPrincipal: true })
      : null;
    const assumed = connection.who;
    return {
      principal: response?.principal || (assumed.startsWith("User:") ? assumed : null),
      isConfirmed: Boolean(response?.principal),
      broker: addressText(address),
      protocol: `${settings.sasl ? "SASL_" : ""}${sslOf(settings) ? "SSL" : "PLAINTEXT"}`,
      mechanism: settings.sasl?.mechanism.toUpperCase() ?? null,
      assumed,
    };
  };
  const addresses = parseBootstrap(settings.bootstrap);
  return await firstToAnswer(env, addresses, { settings, headStartMs: 1_000 }, ask).catch(
    ({ errors }: AggregateError) => Promise.reject(errors.at(-1)),
  );
}
