// shell: decides who counts as a node, and logs the connections between nodes that TLS refuses. A trusted
// authority is not enough, since it often signs the certificates of clients too.
import type { Env } from "../../base/ports/env.ts";
import { RefusalLog } from "../../base/refusal-log.ts";
import type { NodeConfig } from "../config/node-config.ts";
import { ConfigError } from "../config/setting-types.ts";
import type { PeerTls } from "../peer/tls.ts";
import type { NodeTls } from "./node-tls.ts";

/** Null: nodes talk in plain text. Throws ConfigError. */
export function peerTlsOf(
  {
    peerTlsListener: listener,
    peerAdvertised,
    values,
  }: Pick<NodeConfig, "peerTlsListener" | "peerAdvertised" | "values">,
  { clock, log, metrics }: Pick<Env, "clock" | "log" | "metrics">,
  nodeTls: NodeTls,
): (PeerTls & { close(): void }) | null {
  if (listener === null) return null;
  const listed = new Set([...values.need("super.users"), ...values.need("ottla.peer.principals")]);
  const checksHost = values.ofListener(listener).need("ssl.endpoint.identification.algorithm") !== "";
  const { tls: server, userOf } = nodeTls.ofListener(listener, {
    clientAuth: "required",
    hosts: checksHost ? [peerAdvertised.host] : [],
    peer: { listedPrincipals: [...listed] },
  });
  const ownSubject = (): string | undefined => server.source.current().details?.chain[0]?.subject;
  if (ownSubject() === "") {
    throw new ConfigError(
      `the certificate of the listener ${listener} has an empty subject, and nodes recognize each other by ` +
        "it; issue the certificate with a common name",
    );
  }
  const refusalOf = (subject: string | null): string | null => {
    if (!subject) return "its certificate has no subject";
    const own = ownSubject();
    const user = userOf(subject);
    if (subject === own) return null;
    if (!user) return `no rule of ssl.principal.mapping.rules applies to ${JSON.stringify(subject)}`;
    if (listed.has(`User:${user}`) || (own !== undefined && user === userOf(own))) return null;
    const principal = JSON.stringify(`User:${user}`);
    return `${principal} is not a known node; if it is one, add it to ottla.peer.principals`;
  };

  const mode = values.need("ottla.peer.tls.mode");
  const { source, protocols, cipherSuites } = server;
  const help = "TLS handshakes with other nodes that failed, or whose principal was refused";
  const failures = metrics.counter("ottla_peer_tls_failures_total", help, ["direction"]);
  const inbound = new RefusalLog(clock, log, "refused connections to the port for other nodes");
  const outbound = new RefusalLog(clock, log, "cannot connect to another node with TLS");
  return {
    server,
    client:
      mode === "accept" ? null : { source, protocols, cipherSuites, verify: checksHost ? "full" : "chain" },
    acceptsPlainText: mode !== "require",
    refusalOf,
    onRefused: ({ host }, reason) => {
      failures.add(1, { direction: "in" });
      inbound.add({ from: host, reason });
    },
    onConnectFailure: ({ host, port }, reason) => {
      failures.add(1, { direction: "out" });
      outbound.add({ to: `${host}:${port}`, reason });
    },
    close: () => {
      inbound.close();
      outbound.close();
    },
  };
}
