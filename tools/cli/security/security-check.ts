// `ottla security check` reads every broker's settings and certificates, and the ACLs.
import { isIP } from "node:net";
import type { DetailedPeerCertificate } from "node:tls";
import { certificateNames } from "../../../base/formats/certificate-names.ts";
import { realClientEnv } from "../../../base/real/client-env.ts";
import { asError } from "../../../client/errors.ts";
import type { Admin } from "../../../client/index.ts";
import { aclsIfAny } from "../../operations/access/access-calls.ts";
import {
  type BrokerSettings,
  brokerSettingsOf,
  type Endpoint,
  listenersOf,
} from "../../operations/access/broker-settings.ts";
import {
  type SecurityReport,
  type SeenCertificate,
  securityFindings,
} from "../../operations/access/findings.ts";
import { checkReachability } from "../../operations/status/reachability.ts";
import { connectionOf } from "../options/connection.ts";
import { type ConnectionFlags, withReader } from "../options/options.ts";
import { print, printJson } from "../output/print.ts";
import { visible } from "../output/visible.ts";
import { ClusterFailure } from "../usage-error.ts";

const handshakeMs = 5_000;

type Certificate = Omit<SeenCertificate, "brokerId" | "listener">;

function firstToExpire(leaf: DetailedPeerCertificate): DetailedPeerCertificate {
  // A root certificate is its own issuer.
  const chain = new Set([leaf]);
  for (const { issuerCertificate } of chain) if (issuerCertificate?.valid_to) chain.add(issuerCertificate);
  return [...chain].sort((one, other) => Date.parse(one.valid_to) - Date.parse(other.valid_to))[0]!;
}

/** Sends nothing but the handshake, so it may accept the bad certificates that it is looking for. */
export async function readCertificate({ host, port }: Endpoint): Promise<Certificate> {
  const { checkServerIdentity, connect } = await import("node:tls");
  const socket = connect({
    host,
    port,
    rejectUnauthorized: false,
    ...(isIP(host) ? {} : { servername: host }),
  });
  try {
    await new Promise((resolve, reject) => {
      socket.setTimeout(handshakeMs, () => reject(new Error(`no answer within ${handshakeMs / 1_000} s`)));
      socket.once("secureConnect", resolve).on("error", reject);
    });
    const leaf = socket.getPeerCertificate(true);
    const first = firstToExpire(leaf);
    return {
      host,
      isForHost: checkServerIdentity(host, leaf) === undefined,
      names: leaf.subjectaltname ?? `CN=${leaf.subject?.CN}`,
      subject: certificateNames(first.raw).subject,
      expiresMs: Date.parse(first.valid_to),
      leafExpiresMs: Date.parse(leaf.valid_to),
    };
  } finally {
    socket.destroy();
  }
}

/**
 * The client listeners with TLS. If a broker's settings do not show the address that it advertises for its
 * only listener, that is the address in the metadata.
 */
function tlsEndpoints(settings: BrokerSettings, reached: Endpoint): (Endpoint & { listener: string })[] {
  const listeners = listenersOf(settings).filter(({ isForClients }) => isForClients);
  return listeners
    .filter(({ protocol }) => protocol?.endsWith("SSL"))
    .map(({ name, advertised }) => {
      const isReached = listeners.length === 1 || advertised.port === reached.port;
      const isUnknown = advertised.port === 0 || ["", "0.0.0.0", "::"].includes(advertised.host);
      const host = isReached || isUnknown ? reached.host : advertised.host;
      return { listener: name, host, port: isReached ? reached.port : advertised.port };
    });
}

async function gather(admin: Admin, flags: ConnectionFlags): Promise<SecurityReport> {
  const failedChecks: string[] = [];
  const unread: string[] = [];
  const failed = (what: string, list: string[]) => (error: unknown) => {
    list.push(`${what} could not be checked: ${asError(error).message}`);
    return null;
  };
  const readBroker = async ({ id, ...reached }: Endpoint & { id: number }) => {
    const [found] = await admin.describeConfigs([{ type: "broker", id }]);
    const settings = brokerSettingsOf(found!.configs);
    const certificates = await Promise.all(
      tlsEndpoints(settings, reached).map(({ listener, ...endpoint }) =>
        readCertificate(endpoint).then(
          (certificate) => ({ brokerId: id, listener, ...certificate }),
          failed(`broker ${id}: the certificate of listener ${listener}`, unread),
        ),
      ),
    );
    return { id, settings, certificates: certificates.filter((one) => one !== null) };
  };
  const cluster = await admin.describeCluster();
  // That list lacks fenced brokers, which may come back with any settings.
  for (const { id } of (await checkReachability(realClientEnv(), connectionOf(flags))).brokers) {
    if (cluster.brokers.some((broker) => broker.id === id)) continue;
    failedChecks.push(`broker ${id} could not be checked: it is down or fenced; check again when it is up`);
  }
  const read = await Promise.all(
    cluster.brokers.map((broker) => readBroker(broker).catch(failed(`broker ${broker.id}`, failedChecks))),
  );
  const brokers = read.filter((one) => one !== null).sort((one, other) => one.id - other.id);
  return {
    nowMs: Date.now(),
    brokers,
    certificates: brokers.flatMap(({ certificates }) => certificates),
    acls: await aclsIfAny(admin).catch(failed("the ACLs", failedChecks)),
    failedChecks: failedChecks.sort(),
    unreadCertificates: unread.sort(),
  };
}

export async function check(options: ConnectionFlags & { expiryDays: number }): Promise<void> {
  const report = await withReader(options, (admin) => gather(admin, options));
  const findings = securityFindings(report, options.expiryDays);
  const textsOf = (wanted: string): string[] =>
    findings.filter(({ kind }) => kind === wanted).map(({ text }) => text);
  const problems = textsOf("problem");
  const checked = {
    brokers: report.brokers.length,
    certificates: report.certificates.length,
    acls: report.acls?.length ?? 0,
  };
  if (options.json) printJson({ checked, problems, notes: textsOf("note") });
  else {
    print(`checked: brokers ${checked.brokers}, certificates ${checked.certificates}, ACLs ${checked.acls}`);
    for (const text of textsOf("note")) print(`note: ${visible(text)}`);
    if (problems.length === 0) print("no problems found");
  }
  if (problems.length > 0) throw new ClusterFailure(problems.map(visible).join("\nottla: "));
}
