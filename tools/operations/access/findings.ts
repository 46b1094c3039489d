// core: decides what `ottla security check` reports. A problem exposes data, or breaks clients now or soon. A
// note is a state that the operator may have chosen.
import { type Acl, anonymousPrincipal } from "../../../proto/security/acl.ts";
import { aclLine, aclLines } from "../../../proto/security/acl-text.ts";
import { sharedByWorkers } from "../../../proto/security/overlaps.ts";
import type { PeerIdentity } from "../../../proto/security/tls-status.ts";
import {
  authorizerSettings,
  type BrokerSettings,
  isLoopback,
  listenersOf,
  peerListenerOf,
  tlsStatusOf,
} from "./broker-settings.ts";
import { whyNeverMatches } from "./never-matches.ts";

export interface SeenCertificate {
  readonly brokerId: number;
  readonly listener: string;
  /** The advertised host. */
  readonly host: string;
  readonly isForHost: boolean;
  /** The names and addresses for which it is valid. */
  readonly names: string;
  /** Both of the certificate in the chain that expires first. */
  readonly subject: string;
  readonly expiresMs: number;
  readonly leafExpiresMs: number;
}

interface Broker {
  readonly id: number;
  readonly settings: BrokerSettings;
}

export interface SecurityReport {
  readonly nowMs: number;
  readonly brokers: readonly Broker[];
  /** Null without an authorizer, or if they could not be read. */
  readonly acls: readonly Acl[] | null;
  readonly certificates: readonly SeenCertificate[];
  /** Each says what could not be checked, and why. */
  readonly failedChecks: readonly string[];
  /**
   * Certificates that could not be read, and why. A listener may be meant for another network, so this is
   * only a note.
   */
  readonly unreadCertificates: readonly string[];
}

export interface SecurityFinding {
  readonly kind: "problem" | "note";
  readonly text: string;
}

const problem = (text: string): SecurityFinding => ({ kind: "problem", text });
const note = (text: string): SecurityFinding => ({ kind: "note", text });

function listenerFindings(settings: BrokerSettings): SecurityFinding[] {
  const { isEnforced } = authorizerSettings(settings);
  return listenersOf(settings).flatMap(({ name, host, protocol, isForClients }) => {
    if (!isForClients) return [];
    const exposed = isLoopback(host) ? note : problem;
    const listener = `listener ${name}${isLoopback(host) ? " (on loopback)" : ""}`;
    const clientAuth =
      settings.get(`listener.name.${name.toLowerCase()}.ssl.client.auth`) ?? settings.get("ssl.client.auth");
    if (protocol === "PLAINTEXT") {
      return [exposed(`${listener} has neither TLS nor logins; move its clients to SASL_SSL and remove it`)];
    }
    if (protocol === "SASL_PLAINTEXT") {
      return [exposed(`${listener} sends logins and records unencrypted; use SASL_SSL`)];
    }
    if (protocol === "SSL" && clientAuth?.toLowerCase() !== "required") {
      const text = `${listener} admits clients without a certificate as ${anonymousPrincipal}`;
      return [(isEnforced ? note : exposed)(`${text}; set ssl.client.auth=required`)];
    }
    return protocol === null ? [note(`the protocol of ${listener} is not known`)] : [];
  });
}

function registryFindings(settings: BrokerSettings): SecurityFinding[] {
  const allowsPlain = settings.get("ottla.schemas.allow.plaintext")?.toLowerCase() === "true";
  if (!allowsPlain || !settings.has("ottla.schemas.listener")) return [];
  return [problem("the schema registry still serves plain HTTP; remove ottla.schemas.allow.plaintext")];
}

function peerFindings(settings: BrokerSettings): SecurityFinding[] {
  const { protocol, host } = peerListenerOf(settings);
  const exposed = isLoopback(host) ? note : problem;
  if (protocol === "PLAINTEXT" || protocol === "SASL_PLAINTEXT") {
    const text = "nodes talk to each other without TLS, and whoever reaches the peer port bypasses every ACL";
    return [exposed(`${text}; give the controller listener the protocol SSL`)];
  }
  const mode = settings.get("ottla.peer.tls.mode")?.toLowerCase() ?? "require";
  if (mode === "require") return [];
  return [
    exposed("the peer port still accepts plain text, which bypasses every ACL; remove ottla.peer.tls.mode"),
  ];
}

function authorizerFindings(settings: BrokerSettings): SecurityFinding[] {
  const { isOn, isEnforced, superUsers, allowIfNoAcl } = authorizerSettings(settings);
  if (!isOn) {
    return [problem("there is no authorizer, so every client may do everything; set authorizer.class.name")];
  }
  const findings: SecurityFinding[] = [];
  if (!isEnforced) {
    const remedy = "ottla config set ottla.authorizer.mode=enforce --all-brokers";
    findings.push(problem(`the authorizer is in audit mode and denies nothing; to enforce ACLs: ${remedy}`));
  }
  if (superUsers === null) findings.push(note("super.users is hidden, so it was not checked"));
  for (const name of superUsers ?? []) {
    if (name === anonymousPrincipal) {
      findings.push(problem(`${name} is in super.users, so clients without a login may do everything`));
    } else if (name.includes(",User:") || !name.includes(":")) {
      const form = "the form is User:alice;User:bob, with semicolons";
      findings.push(problem(`${JSON.stringify(name)} in super.users matches nobody; ${form}`));
    }
  }
  if (allowIfNoAcl === true) {
    findings.push(note("allow.everyone.if.no.acl.found opens every resource without an ACL to all clients"));
  }
  return findings;
}

const dayMs = 86_400_000;

function expiryOf(expiresMs: number, { nowMs }: SecurityReport, expiryDays: number): string | null {
  if (expiresMs - nowMs >= expiryDays * dayMs) return null;
  return `${expiresMs < nowMs ? "expired" : "expires"} on ${new Date(expiresMs).toISOString().slice(0, 10)}`;
}

/** What the broker says about its own certificates. Each fault is reported once. */
function statusFindings(report: SecurityReport, broker: Broker, expiryDays: number): SecurityFinding[] {
  const status = tlsStatusOf(broker.settings);
  if (status === null) return [];
  const seen = report.certificates.filter(({ brokerId }) => brokerId === broker.id);
  const expired = (status.expiries ?? seen).filter(({ expiresMs }) => expiresMs < report.nowMs);
  const flaws = status.flaws.filter(({ listener, kind }) => {
    if (kind === "validity") return !expired.some((one) => one.listener === listener);
    return kind !== "name" || !seen.some((one) => one.listener === listener && !one.isForHost);
  });
  const expiries = (status.expiries ?? []).flatMap(({ subject, origin, expiresMs, remedy }) => {
    const expiry = expiryOf(expiresMs, report, expiryDays);
    return expiry === null
      ? []
      : [`the certificate ${JSON.stringify(subject)} in ${origin} ${expiry}; ${remedy}`];
  });
  // An older broker has only this date. A certificate that has already expired is reported in `flaws`.
  const peerMs = status.expiries === undefined ? (status.peer?.expiresMs ?? 0) : 0;
  const isNews = peerMs > report.nowMs && !seen.some(({ expiresMs }) => expiresMs === peerMs);
  const expiry = isNews ? expiryOf(peerMs, report, expiryDays) : null;
  return [
    ...flaws.map(({ listener, text }) => `listener ${listener}: ${text}`),
    ...status.refusedFiles.map((text) => `new TLS stores were not taken; fix them before a restart: ${text}`),
    ...new Set(expiries),
    ...(expiry === null ? [] : [`the certificate for other nodes or one of its issuers ${expiry}`]),
  ].map(problem);
}

/** Open connections hide these problems until the next restart. */
function refusalFindings({ brokers }: SecurityReport, { id, settings }: Broker): SecurityFinding[] {
  const own = tlsStatusOf(settings)?.peer;
  if (!own) return [];
  const refusers = (refuses: (other: PeerIdentity) => boolean, text: string): SecurityFinding[] => {
    const ids = brokers.flatMap((other) => {
      const peer = other.id === id ? null : tlsStatusOf(other.settings)?.peer;
      return peer && refuses(peer) ? [other.id] : [];
    });
    return ids.length === 0 ? [] : [problem(`${brokersText(ids)} will refuse new connections, ${text}`)];
  };
  const isKnown = ({ subject, principal, listedPrincipals }: PeerIdentity): boolean =>
    subject === own.subject ||
    (own.principal !== null && [principal, ...listedPrincipals].includes(own.principal));
  const name = JSON.stringify(own.principal ?? own.subject);
  return [
    ...refusers(
      ({ trustedKeys }) => !own.keys.some((key) => trustedKeys.includes(key)),
      "because the certificate's authority is not trusted there; add it to the trust stores of all nodes",
    ),
    ...refusers(
      (other) => !isKnown(other),
      `because ${name} is not a known node there; add it to ottla.peer.principals`,
    ),
  ];
}

const brokersText = (ids: readonly number[]): string =>
  `${ids.length === 1 ? "broker" : "brokers"} ${ids.join(", ")}`;

/** A finding that several brokers share is reported once. */
function brokerFindings(report: SecurityReport, expiryDays: number): SecurityFinding[] {
  const all = report.brokers.flatMap((broker) =>
    [
      ...[listenerFindings, registryFindings, peerFindings, authorizerFindings].flatMap((find) =>
        find(broker.settings),
      ),
      ...statusFindings(report, broker, expiryDays),
      ...refusalFindings(report, broker),
    ].map((finding) => ({ id: broker.id, ...finding })),
  );
  return [...Map.groupBy(all, ({ kind, text }) => kind + text).values()].map((same) => {
    const { kind, text } = same[0]!;
    return { kind, text: `${brokersText(same.map(({ id }) => id))}: ${text}` };
  });
}

/** False for Apache Kafka, for older brokers, and for a proxy with a certificate of its own. */
function isReportedByBroker({ brokers }: SecurityReport, seen: SeenCertificate): boolean {
  const broker = brokers.find(({ id }) => id === seen.brokerId);
  const expiries = (broker && tlsStatusOf(broker.settings)?.expiries) ?? [];
  return expiries.some(({ store, expiresMs }) => store === "key" && expiresMs === seen.leafExpiresMs);
}

function certificateFindings(report: SecurityReport, expiryDays: number): SecurityFinding[] {
  return report.certificates.flatMap((seen) => {
    const { brokerId, listener, host, isForHost, names, subject, expiresMs } = seen;
    const expiry = isReportedByBroker(report, seen) ? null : expiryOf(expiresMs, report, expiryDays);
    const link = `the certificate ${JSON.stringify(subject)} in the chain of listener ${listener}`;
    const own = `the certificate of listener ${listener}`;
    return [
      ...(expiry === null ? [] : [`renew ${link}, which ${expiry}`]),
      ...(isForHost ? [] : [`${own} is for ${names}, but the broker advertises ${host}`]),
    ].map((text) => problem(`broker ${brokerId}: ${text}`));
  });
}

function aclFindings(acls: readonly Acl[], hasRegistry: boolean): SecurityFinding[] {
  const findings = acls.flatMap((acl) => {
    const reason = whyNeverMatches(acl);
    if (reason === null) return [];
    // Only an ALLOW is harmless if its name is a typing error.
    if (hasRegistry && acl.permission === "ALLOW" && whyNeverMatches(acl, { maybeSubject: true }) === null)
      return [note(`"${aclLine(acl)}" can match a subject of the schema registry, but no topic`)];
    return [problem(`"${aclLine(acl)}" can never match: ${reason}`)];
  });
  const open = acls.filter(
    ({ principal, permission }) =>
      permission === "ALLOW" && [anonymousPrincipal, "User:*"].includes(principal),
  );
  const isTakeOver = ({ resourceType, operation }: Acl): boolean =>
    resourceType === "CLUSTER" && (operation === "ALTER" || operation === "ALL");
  return [
    ...findings,
    ...sharedByWorkers(acls).map(note),
    ...aclLines(open.filter(isTakeOver)).map((line) =>
      problem(`"${line}" lets anyone create users and ACLs`),
    ),
    ...aclLines(open.filter((acl) => !isTakeOver(acl))).map((line) =>
      note(`"${line}" applies to clients without a login`),
    ),
  ];
}

/** A certificate that expires within `expiryDays` is a problem. */
export function securityFindings(report: SecurityReport, expiryDays: number): SecurityFinding[] {
  return [
    ...brokerFindings(report, expiryDays),
    ...certificateFindings(report, expiryDays),
    ...aclFindings(
      report.acls ?? [],
      report.brokers.some(({ settings }) => settings.has("ottla.schemas.listener")),
    ),
    // A check that passes because it saw nothing would be a false assurance.
    ...report.failedChecks.map(problem),
    ...report.unreadCertificates.map(note),
  ];
}
