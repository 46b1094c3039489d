// Finds the brokers of a compose file in the output of `docker inspect`. The node id is KAFKA_NODE_ID.
// The HTTP address is the published port of KAFKA_OTTLA_HTTP_LISTENER (8080 by default). Clients on this
// machine use the advertised listeners on localhost.
import type { WatchedNode } from "../../operations/timeline/events.ts";
import { UsageError } from "../usage-error.ts";

export interface ComposeNode extends WatchedNode {
  readonly container: string;
  readonly service: string;
  readonly networks: readonly { readonly name: string; readonly aliases: readonly string[] }[];
}

/** The parts of `docker inspect` that are used. */
export interface InspectedContainer {
  readonly Id: string;
  readonly Config: {
    readonly Env?: readonly string[] | null;
    readonly Labels?: Record<string, string> | null;
  };
  readonly HostConfig?: { readonly PortBindings?: PortMap | null };
  readonly NetworkSettings: {
    readonly Ports?: PortMap | null;
    readonly Networks?: Record<string, { readonly Aliases?: readonly string[] | null }> | null;
  };
}

type PortMap = Record<string, readonly { readonly HostIp?: string; readonly HostPort?: string }[] | null>;

export interface ComposeCluster {
  readonly nodes: readonly ComposeNode[];
  /** Addresses for clients on this machine. */
  readonly bootstrap: string;
}

const httpPortDefault = "8080";
const local = /^(localhost|127\.0\.0\.1|\[::1\]):\d+$/;

/** Throws UsageError if no container is a node, or if one has no HTTP port or no address for this machine. */
export function composeCluster(file: string, containers: readonly InspectedContainer[]): ComposeCluster {
  const found = containers.filter(({ Config }) => variable(Config.Env, "KAFKA_NODE_ID") !== undefined);
  const nodes = found.map((one) => nodeOf(file, one)).sort((a, b) => a.id - b.id);
  if (nodes.length === 0) {
    throw new UsageError(
      `no container of ${file} has the variable KAFKA_NODE_ID; start the cluster with: ` +
        `docker compose -f ${file} up -d`,
    );
  }
  const addresses = found.flatMap(({ Config }) => localAddresses(Config.Env));
  if (addresses.length === 0) {
    throw new UsageError(
      `no container of ${file} advertises a listener on localhost in KAFKA_ADVERTISED_LISTENERS; ` +
        "clients on this machine need one, or pass their addresses with --bootstrap",
    );
  }
  return { nodes, bootstrap: addresses.join(",") };
}

function nodeOf(file: string, container: InspectedContainer): ComposeNode {
  const { Id, Config, HostConfig, NetworkSettings } = container;
  const service = Config.Labels?.["com.docker.compose.service"] ?? Id.slice(0, 12);
  const id = Number(variable(Config.Env, "KAFKA_NODE_ID"));
  const listener = variable(Config.Env, "KAFKA_OTTLA_HTTP_LISTENER");
  const port = /:(\d+)$/.exec(listener ?? "")?.[1] ?? httpPortDefault;
  const bound = [NetworkSettings.Ports, HostConfig?.PortBindings]
    .flatMap((map) => map?.[`${port}/tcp`] ?? [])
    .find(({ HostPort }) => HostPort !== undefined && HostPort !== "");
  if (bound === undefined) {
    throw new UsageError(
      `service ${service} of ${file} does not publish its HTTP port ${port}, where its timeline is read; ` +
        `add to its ports: "127.0.0.1:${18_080 + id}:${port}"`,
    );
  }
  const networks = Object.entries(NetworkSettings.Networks ?? {}).map(([name, { Aliases }]) => ({
    name,
    // Docker adds the short container id itself.
    aliases: (Aliases ?? []).filter((alias) => alias !== Id.slice(0, 12)),
  }));
  return { id, service, container: Id, http: `127.0.0.1:${bound.HostPort}`, networks };
}

function localAddresses(env: readonly string[] | null | undefined): string[] {
  const advertised = variable(env, "KAFKA_ADVERTISED_LISTENERS") ?? "";
  return advertised
    .split(",")
    .map((listener) => listener.trim().replace(/^\w+:\/\//, ""))
    .filter((address) => local.test(address))
    .slice(0, 1);
}

function variable(env: readonly string[] | null | undefined, name: string): string | undefined {
  return env?.find((line) => line.startsWith(`${name}=`))?.slice(name.length + 1);
}
