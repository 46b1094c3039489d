// core: finds the reasons for which clients or other nodes would refuse a listener's certificate.
import type { Appraisal } from "../../base/ports/tls.ts";
import type { CertificateFlaw } from "../../proto/security/tls-status.ts";

export interface CertificateUse {
  /** The names under which the listener is advertised, if those who connect compare them. */
  readonly hosts: readonly string[];
  /** Other nodes also see it as a client's certificate, and judge it by a trust store like this node's. */
  readonly isBetweenNodes: boolean;
}

export interface Flaw extends CertificateFlaw {
  /** Equal for two certificates that have the same flaw. */
  readonly id: string;
}

export function flawsOf(
  appraisal: Appraisal,
  { hosts, isBetweenNodes }: CertificateUse,
  nowMs: number,
): Flaw[] {
  const { path, isTrusted } = appraisal;
  const own = path[0]!;
  const flaws: Flaw[] = [];
  const add = (kind: Flaw["kind"], detail: string, text: string): void =>
    void flaws.push({ kind, id: `${kind} ${detail}`, text });
  const certificate = `the certificate ${JSON.stringify(own.subject)}`;
  // Clients have trust stores of their own, and may find another path.
  for (const link of isBetweenNodes ? path : [own]) {
    const which =
      link === own ? certificate : `the authority ${JSON.stringify(link.subject)} of ${certificate}`;
    const date = (ms: number): string => new Date(ms).toISOString();
    if (nowMs > link.validToMs) add("validity", "", `${which} expired on ${date(link.validToMs)}; renew it`);
    if (nowMs < link.validFromMs)
      add("validity", "", `${which} is not valid before ${date(link.validFromMs)}; check the clocks`);
    const { server, client } = link.lacks;
    if (server !== null)
      add("usage", "server", `${which} lacks ${server}, which a listener needs; reissue it`);
    if (client !== null && client !== server && isBetweenNodes)
      add("usage", "client", `${which} lacks ${client}, which a node needs to connect to others; reissue it`);
  }
  for (const host of hosts.filter((one) => !appraisal.isValidFor(one))) {
    const names = own.names.length === 0 ? "no host name" : own.names.join(", ");
    add("name", host, `${certificate} is for ${names}, but the node advertises ${host}; add that name`);
  }
  if (!isBetweenNodes) return flaws;
  if (own.subject === "")
    add(
      "subject",
      "",
      "the certificate has no subject, by which nodes recognize each other; give it a common name",
    );
  if (!isTrusted) {
    const issuer = JSON.stringify(path.at(-1)!.issuer);
    const remedy = "add that authority to the trust stores of all nodes, or its certificate to the chain";
    add("issuer", "", `${certificate} goes back to ${issuer}, which this node does not trust; ${remedy}`);
  }
  return flaws;
}

/**
 * The flaws for which new stores must not replace the previous ones. A flaw that both have was tolerated
 * before, as on a single node, and an expired certificate is no better than any other.
 */
export function newFlaws(before: readonly Flaw[], after: readonly Flaw[]): Flaw[] {
  if (before.some(({ kind }) => kind === "validity")) return [];
  return after.filter(({ id }) => !before.some((known) => known.id === id));
}
