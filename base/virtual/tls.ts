// adapter: TLS in the simulated network: everything but the encryption. A certificate is a line of JSON, an
// authority is a name, and the handshake is decided when the connection opens.
import type { ClientTls, ServerTls, TlsInput, TlsSource, TlsSpec } from "../ports/tls.ts";
import { TlsError } from "../tls-error.ts";

interface VirtualCertificate {
  readonly subject: string;
  /** The text to put into a trust store. */
  readonly issuer: string;
  /** The machines for which it is valid. Default: all. */
  readonly hosts?: readonly string[];
}

/** The text for an inline certificate or key store. The key may be any text. */
export function virtualCertificate(certificate: VirtualCertificate): string {
  return JSON.stringify(certificate);
}

export function loadVirtualTls(spec: TlsSpec): TlsSource {
  const textOf = (input: TlsInput): string => {
    if ("content" in input && typeof input.content === "string") return input.content;
    throw new TlsError("settings", `${input.name}: the simulation takes certificates as inline text only`);
  };
  const own = spec.certificate ?? spec.keyStore;
  const material = {
    identity: own === undefined ? null : { key: "", chain: textOf(own) },
    trusted: spec.trust?.length ? spec.trust.map(textOf) : null,
  };
  return { current: () => material };
}

export type VirtualHandshake =
  | { readonly error: null; readonly clientSubject: string | null; readonly serverSubject: string | null }
  | { readonly error: TlsError };

/** At least one end uses TLS. */
export function shakeHands(
  client: ClientTls | undefined,
  server: ServerTls | undefined,
  host: string,
): VirtualHandshake {
  const fail = (kind: TlsError["kind"], problem: string) => ({
    error: new TlsError(kind, `${host} ${problem}`),
  });
  if (server === undefined) return fail("protocol", "does not speak TLS");
  if (client === undefined) return fail("protocol", "expects TLS, and got plain text");
  const ofClient = certificateOf(client.source);
  const ofServer = certificateOf(server.source);
  if (client.verify !== "none" && !trusts(client.source, ofServer))
    return fail("server-certificate", "has a certificate that is not trusted");
  if (client.verify === "full" && ofServer?.hosts?.includes(client.serverName ?? host) === false)
    return fail("server-certificate", "has a certificate for another host");
  const sent = server.clientAuth === "none" ? null : ofClient;
  if (sent === null ? server.clientAuth === "required" : !trusts(server.source, sent))
    return fail("client-certificate", "requires a client certificate from an authority that it trusts");
  const refusal = sent === null ? null : (server.refusalOf?.(sent.subject) ?? null);
  if (refusal !== null) return fail("client-certificate", `refuses the client certificate: ${refusal}`);
  const serverSubject = client.verify === "none" ? null : (ofServer?.subject ?? null);
  return { error: null, clientSubject: sent?.subject ?? null, serverSubject };
}

function certificateOf(source: TlsSource): VirtualCertificate | null {
  const { identity } = source.current();
  return identity === null ? null : (JSON.parse(identity.chain) as VirtualCertificate);
}

function trusts(source: TlsSource, certificate: VirtualCertificate | null): boolean {
  return certificate !== null && (source.current().trusted ?? []).includes(certificate.issuer);
}
