// shell: finds out whether the address that a broker advertises leads to that broker. A client uses its
// bootstrap servers only to learn these addresses.
import type { ClientEnv } from "../../base/ports/env.ts";
import type { Address } from "../../base/ports/network.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { configResourceTypes } from "../../proto/config-resources.ts";
import { ErrorCode } from "../../proto/errors.ts";
import { apis } from "../../proto/kafka/apis.ts";
import { Connection, type ConnectionSettings } from "../connection/connection.ts";
import { asError } from "../errors.ts";
import { addressText } from "../options/connection-options.ts";
import type { AddressFault, AdvertisedBroker } from "./address-fault.ts";

/** How long to wait for bootstrap servers that do not answer. */
const headStartMs = 500;

export interface AddressCheck {
  readonly env: ClientEnv;
  readonly settings: ConnectionSettings;
  readonly bootstrap: readonly Address[];
  /** Null if the cluster does not report one. */
  readonly clusterId: string | null;
}

/** Null if the broker answers at its address, or if whatever answers does not identify itself. */
export async function checkAddress(
  check: AddressCheck,
  broker: AdvertisedBroker,
): Promise<AddressFault | null> {
  const { env, settings, clusterId } = check;
  const servers = check.bootstrap.filter((server) => addressText(server) !== addressText(broker));
  const early: Connection[] = [];
  const opening = servers.map(async (server) => {
    const connection = await Connection.open(env, server, settings);
    early.push(connection);
    return connection;
  });
  const allOpened = Promise.allSettled(opening);
  await withTimeout(env.clock, headStartMs, allOpened);
  // These connections are opened before the attempt and used after it. A broker that answers on one of them
  // was running all the while, so a restart is not taken for a wrong address.
  const witnesses = [...early];
  try {
    const connection = await Connection.open(env, { host: broker.host, port: broker.port }, settings);
    const found = await identify(connection, clusterId, broker.id);
    connection.close();
    return found === "same" || found === "unknown" ? null : found;
  } catch (error) {
    const found = await Promise.all(witnesses.map((witness) => identify(witness, clusterId, broker.id)));
    const answersAt = witnesses[found.indexOf("same")]?.address ?? null;
    return { kind: "unreachable", error: asError(error), answersAt };
  } finally {
    for (const one of opening) one.then((connection) => connection.close()).catch(() => {});
  }
}

/** The cluster id that the broker reports. Rejects with ClientError. */
export async function clusterIdAt(connection: Connection, timeoutMs?: number): Promise<string | null> {
  const body = { topics: [], allowAutoTopicCreation: false };
  return (await connection.request(apis.Metadata, body, { timeoutMs })).clusterId;
}

/**
 * Matches the broker id in the error that Ottla and Apache Kafka return when asked for another broker's
 * settings.
 */
const ownIdPattern = /(?:were asked for at broker|Unexpected broker id, expected) (\d+)/;

/**
 * Responses do not identify their sender, but a broker will describe only its own settings. Never rejects.
 */
export async function identify(
  connection: Connection,
  clusterId: string | null,
  id: number,
): Promise<AddressFault | "same" | "unknown"> {
  try {
    const found = await clusterIdAt(connection);
    if (clusterId !== null && found !== null && found !== clusterId)
      return { kind: "otherCluster", clusterId: found };
    const resource = {
      resourceType: configResourceTypes.broker,
      resourceName: String(id),
      configurationKeys: ["node.id"],
    };
    const [result] = (await connection.request(apis.DescribeConfigs, { resources: [resource] })).results;
    if (result?.errorCode === ErrorCode.NONE) return "same";
    const other = ownIdPattern.exec(result?.errorMessage ?? "")?.[1];
    return other === undefined ? "unknown" : { kind: "otherBroker", id: Number(other) };
  } catch {
    return "unknown";
  }
}
