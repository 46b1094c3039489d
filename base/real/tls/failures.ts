// adapter: translates OpenSSL's errors into the mistake that probably caused them.
import type { CertificateInfo, TlsMaterial } from "../../ports/tls.ts";
import { TlsError } from "../../tls-error.ts";
import { quoted, validityProblem } from "./certificates.ts";
import { reasonOf } from "./context.ts";

const untrustedCodes =
  /SELF_SIGNED|UNABLE_TO_GET_ISSUER|UNABLE_TO_VERIFY_LEAF|CERT_UNTRUSTED|SIGNATURE_FAILURE/;
const notTls = /wrong version number|packet length too long|record layer failure|http request/;
const nothingShared =
  /protocol version|unsupported protocol|no shared cipher|no suitable signature|no protocols/;
const certificateAlert =
  /alert (bad |unsupported )?certificate|alert unknown ca|alert access denied|decrypt error/;

function codeOf(error: Error): string {
  return String((error as NodeJS.ErrnoException).code);
}

/** Completes "the certificate ...". `judge` is the end that refuses it. */
export function certificateProblem(error: Error, info: CertificateInfo, judge: "client" | "server"): string {
  const code = codeOf(error);
  const subject = quoted(info.subject);
  if (/CERT_HAS_EXPIRED|CERT_NOT_YET_VALID/.test(code)) {
    const problem = validityProblem(info) ?? "has an authority in its chain that is expired or not yet valid";
    return `${subject} ${problem}; renew it, or check this machine's clock`;
  }
  if (untrustedCodes.test(code)) {
    const remedy =
      judge === "client"
        ? "add that authority's certificate to the trusted ones (ssl.ca, or ssl.truststore.location)"
        : "add that authority to the trust store, or use a certificate from a trusted one";
    return `${subject} was issued by ${quoted(info.issuer)}, which is not trusted; ${remedy}`;
  }
  if (code === "INVALID_PURPOSE") {
    const usage = judge === "client" ? "serverAuth" : "clientAuth";
    return `${subject} is not meant for this use; issue it with the extended key usage ${usage}`;
  }
  return `${subject} is not valid: ${reasonOf(error)}`;
}

export function wrongHostProblem(info: CertificateInfo, host: string): string {
  const names = info.names.length === 0 ? "no host name" : quoted(info.names.join(", "));
  return (
    `${quoted(info.subject)} is valid for ${names}, not for ${quoted(host)}; ` +
    "connect by a name that it lists, or issue it for the advertised name"
  );
}

/** Why a client's handshake failed, for the server's log. Null: the client just left. */
export function serverHandshakeProblem(error: Error | null): string {
  const reason = error === null ? "" : reasonOf(error);
  if (error === null || !codeOf(error).startsWith("ERR_SSL"))
    return "it closed the connection during the TLS handshake; it may not accept this listener's certificate";
  if (/did not return a certificate/.test(reason))
    return "it sent no certificate, and this listener requires one from an authority in its trust store";
  if (certificateAlert.test(reason)) return `it does not accept this listener's certificate (${reason})`;
  if (nothingShared.test(reason))
    return `it shares no TLS version or cipher suite with this listener (${reason})`;
  return `the TLS handshake failed (${reason})`;
}

/** Null: `error` is a fault of the network, and has nothing to do with TLS. */
export function clientHandshakeError(error: Error, server: string, own: TlsMaterial): TlsError | null {
  const reason = reasonOf(error);
  if (certificateAlert.test(reason)) return refusedCertificateError(server, own);
  if (notTls.test(reason)) {
    const remedy = "use the port of a listener with SSL or SASL_SSL, or turn off TLS in the client";
    return new TlsError("protocol", `${server} does not speak TLS; ${remedy}`);
  }
  if (nothingShared.test(reason) || /handshake failure/.test(reason)) {
    // TLS 1.2 has no alert for a missing certificate.
    const orElse = /handshake failure/.test(reason) ? ", or it requires a client certificate" : "";
    return new TlsError(
      "protocol",
      `${server} shares no TLS version or cipher suite with this client${orElse}`,
    );
  }
  if (!/SSL routines/.test(error.message)) return null;
  return new TlsError("protocol", `the TLS handshake with ${server} failed: ${reason}`);
}

/** For an error between the client's handshake and the server's first data. Null: a fault of the network. */
export function lateHandshakeError(error: Error, server: string, own: TlsMaterial): TlsError | null {
  // The latter is how OpenSSL reports the unencrypted alert of accept.ts.
  const isRefusal =
    certificateAlert.test(reasonOf(error)) || /bad record type|decryption failed/.test(reasonOf(error));
  return isRefusal ? refusedCertificateError(server, own) : null;
}

function refusedCertificateError(server: string, own: TlsMaterial): TlsError {
  if (own.identity === null) {
    const remedy = "set one (ssl.cert and ssl.key, or ssl.keystore.location)";
    return new TlsError("client-certificate", `${server} requires a client certificate; ${remedy}`);
  }
  const info = own.details?.chain[0];
  if (info === undefined)
    return new TlsError("client-certificate", `${server} refused the client certificate`);
  const invalid = validityProblem(info);
  const problem =
    invalid === null
      ? `it probably does not trust the issuer ${quoted(info.issuer)}, or does not know the subject; ` +
        "its log says which"
      : `the certificate ${invalid}; renew it`;
  return new TlsError(
    "client-certificate",
    `${server} refused the client certificate ${quoted(info.subject)}: ${problem}`,
  );
}
