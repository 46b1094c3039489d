// core: derives the TLS of one listener from the `ssl.*` settings.
import type { ServerTls, TlsInput, TlsSource, TlsSpec } from "../../base/ports/tls.ts";
import { TlsError } from "../../base/tls-error.ts";
import { type PrincipalMapping, parsePrincipalMapping } from "./principal-mapping.ts";
import { ConfigError } from "./setting-types.ts";
import type { ConfigValues, ListenerValues } from "./values.ts";

export interface ListenerTls {
  readonly tls: ServerTls;
  readonly userOf: PrincipalMapping;
}

export interface ListenerTlsOptions {
  /** As in Kafka, `ssl.client.auth` without the listener's prefix then does not apply. */
  readonly hasSasl?: boolean | undefined;
  /** Overrides `ssl.client.auth`. */
  readonly clientAuth?: ServerTls["clientAuth"] | undefined;
  readonly handshakeTimeoutMs?: number | undefined;
}

const handshakeTimeoutMs = 10_000;

/** Throws ConfigError. */
export function listenerTls(
  config: ConfigValues,
  listener: string,
  options: ListenerTlsOptions & { readonly load: (spec: TlsSpec) => TlsSource },
): ListenerTls {
  const values = config.ofListener(listener);
  refuseUnsupported(values);
  const rules = "ssl.principal.mapping.rules";
  const userOf = parsePrincipalMapping(values.nameOf(rules), values.need(rules));
  const isIgnored = options.hasSasl === true && values.nameOf("ssl.client.auth") === "ssl.client.auth";
  const clientAuth = options.clientAuth ?? (isIgnored ? "none" : values.need("ssl.client.auth"));
  const spec = specOf(values);
  if ((spec.keyStore ?? spec.key ?? spec.certificate) === undefined) {
    throw new ConfigError(
      `the listener ${listener} uses TLS, but has no certificate; set ssl.keystore.location, or ` +
        "ssl.keystore.key and ssl.keystore.certificate.chain",
    );
  }
  if (clientAuth !== "none" && spec.trust === undefined) {
    throw new ConfigError(
      `the listener ${listener} asks for client certificates, but trusts no authority; set ` +
        "ssl.truststore.location or ssl.truststore.certificates",
    );
  }
  const cipherSuites = values.need("ssl.cipher.suites");
  const protocols = values.need("ssl.enabled.protocols");
  const parameters = { cipherSuites, protocols: protocols.length === 0 ? undefined : protocols };
  // With SASL the subject is not the principal, so it needs no rule.
  const refusalOf = (subject: string): string | null =>
    options.hasSasl === true || userOf(subject) !== null
      ? null
      : `no rule of ${values.nameOf(rules)} matches the certificate's subject ${JSON.stringify(subject)}`;
  try {
    const source = options.load({ ...spec, ...parameters });
    const timeoutMs = options.handshakeTimeoutMs ?? handshakeTimeoutMs;
    return { tls: { source, ...parameters, clientAuth, refusalOf, handshakeTimeoutMs: timeoutMs }, userOf };
  } catch (error) {
    throw error instanceof TlsError ? new ConfigError(`the listener ${listener}: ${error.message}`) : error;
  }
}

function refuseUnsupported(values: ListenerValues): void {
  for (const setting of ["ssl.keystore.type", "ssl.truststore.type"] as const) {
    const type = values.need(setting);
    if (/^(JKS|PKCS12|PEM|)$/i.test(type)) continue;
    throw new ConfigError(`${values.nameOf(setting)}: the value is "${type}"; it must be JKS, PKCS12 or PEM`);
  }
  const factory = values.get("ssl.engine.factory.class");
  if (factory !== null && factory !== "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory")
    throw new ConfigError(
      `${values.nameOf("ssl.engine.factory.class")}: Ottla cannot load Java classes; remove it`,
    );
}

function specOf(values: ListenerValues): TlsSpec {
  type Name = `${"ssl" | "ottla.ssl"}.${string}` & Parameters<ListenerValues["nameOf"]>[0];
  const input = (setting: Name): TlsInput | undefined => {
    const text = values.get(setting);
    if (typeof text !== "string") return undefined;
    const name = values.nameOf(setting);
    return setting.endsWith(".location") ? { name, path: text } : { name, content: text };
  };
  const either = (first: Name, second: Name): TlsInput | undefined => {
    if (input(first) === undefined || input(second) === undefined) return input(first) ?? input(second);
    throw new ConfigError(
      `${values.nameOf(first)} and ${values.nameOf(second)} are both set; remove one of them`,
    );
  };
  const key = either("ssl.keystore.key", "ottla.ssl.key.location");
  const chain = either("ssl.keystore.certificate.chain", "ssl.keystore.location");
  const trust = either("ssl.truststore.certificates", "ssl.truststore.location");
  const isOneFile = key === undefined && chain !== undefined && "path" in chain;
  return {
    ...(isOneFile ? { keyStore: chain } : { key, certificate: chain }),
    keyStorePassword: values.get("ssl.keystore.password") ?? undefined,
    keyPassword: values.get("ssl.key.password") ?? undefined,
    trust: trust && [trust],
    trustStorePassword: values.get("ssl.truststore.password") ?? undefined,
  };
}
