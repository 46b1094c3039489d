// core: decides what `ottla security check` reports. A problem exposes data, or breaks clients now or soon. A
// note is a state that the operator may have chosen.
import { type Acl, anonymousPrincipal } from "../../../proto/security/acl.ts";
import { aclLine, aclLines } from "./acl-text.ts";
import {
  authorizerSettings,
  type BrokerSettings,
  isLoopback,
  listenersOf,
  peerListenerOf,
} from "./broker-settings.ts";
import { whyNeverMatches } from "./never-matches.ts";
import { sharedByWorkers } from "./overlaps.ts";

export interface SeenCertificate {
  readonly brokerId: number;
  readonly listener: string;
  /** The advertised host. */
  readonly host: string;
  readonly isForHost: boolean;
  /** The names and addresses for which it is valid. */
  readonly names: string;
  /** Of the certificate in the chain that expires first. */
  readonly expiresMs: number;
}

export interface SecurityReport {
  readonly nowMs: number;
  readonly brokers: readonly { readonly id: number; readonly settings: BrokerSettings }[];
  /** Null without an authorizer, or if they could not be read. */
  readonly acls: readonly Acl[] | null;
  readonly certificates: readonly SeenCertificate[];
  /** Each says what could not be checked, and why. */
  readonly failedChecks: readonly string[];
  /** The same for certificates. A listener may be meant for another network, so this is only a note. */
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

/** A finding that several brokers share is reported once. */
function brokerFindings({ brokers }: SecurityReport): SecurityFinding[] {
  const all = brokers.flatMap(({ id, settings }) =>
    [listenerFindings, registryFindings, peerFindings, authorizerFindings]
      .flatMap((find) => find(settings))
      .map((finding) => ({ id, ...finding })),
  );
  return [...Map.groupBy(all, ({ kind, text }) => kind + text).values()].map((same) => {
    const { kind, text } = same[0]!;
    const ids = same.map(({ id }) => id).join(", ");
    return { kind, text: `${same.length === 1 ? "broker" : "brokers"} ${ids}: ${text}` };
  });
}

const dayMs = 86_400_000;

function certificateFindings(report: SecurityReport, expiryDays: number): SecurityFinding[] {
  return report.certificates.flatMap(({ brokerId, listener, host, isForHost, names, expiresMs }) => {
    const subject = `broker ${brokerId}: the certificate of listener ${listener}`;
    const leftMs = expiresMs - report.nowMs;
    const day = new Date(expiresMs).toISOString().slice(0, 10);
    const expiry = `${leftMs < 0 ? "expired" : "expires"} on ${day}`;
    return [
      ...(leftMs < expiryDays * dayMs ? [problem(`${subject} or one of its issuers ${expiry}`)] : []),
      ...(isForHost ? [] : [problem(`${subject} is for ${names}, but the broker advertises ${host}`)]),
    ];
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
    ...brokerFindings(report),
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
