// core: what the schemes in `bootstrap`, such as `SASL_SSL://`, mean for a client's connections.
import type { SaslOptions, SslOptions } from "./security-options.ts";

export interface SchemeSettings {
  readonly bootstrap?: string | readonly string[];
  readonly ssl?: boolean | SslOptions;
  readonly sasl?: SaslOptions | null;
}

const tlsScheme = /^(ssl|tls|sasl_ssl|kafka\+ssl|kafka\+tls)$/i;
const plainScheme = /^(plaintext|sasl_plaintext)$/i;
const neutralScheme = /^(kafka|tcp)$/i;
const listenerName = /^[A-Z_]+$/;

/** Leaves an address with a scheme that is not Kafka's, such as `http://`, as it is. */
export function withoutScheme(address: string): string {
  const isKafkas = (scheme: string): boolean =>
    [tlsScheme, plainScheme, neutralScheme, listenerName].some((kind) => kind.test(scheme));
  return address.replace(/^([\w+]+):\/\//, (prefix, scheme) => (isKafkas(scheme) ? "" : prefix));
}

function schemesOf({ bootstrap = "" }: SchemeSettings): string[] {
  return String(bootstrap).match(/[\w+]+(?=:\/\/)/g) ?? [];
}

/** The option `ssl`; or true without it, if the scheme of any address asks for TLS. */
export function sslOf(settings: SchemeSettings): boolean | SslOptions {
  return settings.ssl || schemesOf(settings).some((one) => tlsScheme.test(one));
}

/** A `bootstrap` with other addresses of the same cluster, which asks for TLS if that of `settings` does. */
export function withSchemeOf({ bootstrap = "" }: SchemeSettings, addresses: string): string {
  if (!sslOf({ bootstrap })) return addresses;
  return addresses.replace(/[^,\s]+/g, (address) => `SSL://${withoutScheme(address)}`);
}

/** Whether plain text to this host stays on the machine. `127.0.0.256` is a name, and could be anywhere. */
export function isLoopback(host: string): boolean {
  return /^(localhost|(::ffff:)?127(\.(25[0-5]|(2[0-4]|1\d|[1-9]?)\d)){3}|\[?::1\]?)$/.test(host);
}

/** One warning for each scheme that the client cannot follow. */
export function schemeWarnings(settings: SchemeSettings): string[] {
  const usesTls = Boolean(sslOf(settings));
  const problemOf = (scheme: string): string | null => {
    if (plainScheme.test(scheme) && settings.ssl) return "ssl is set; remove one of them";
    if (plainScheme.test(scheme) && usesTls)
      return "the addresses disagree about TLS, so it is used for all; give all the same scheme";
    if (/^sasl_/i.test(scheme) && !settings.sasl) return "the client has no login; set sasl";
    if ([tlsScheme, plainScheme, neutralScheme].some((kind) => kind.test(scheme))) return null;
    return "only the port selects a listener; remove the name, and set ssl and sasl if it needs them";
  };
  return schemesOf(settings).flatMap((scheme) => {
    const problem = problemOf(scheme);
    return problem === null ? [] : [`bootstrap has ${scheme}://, but ${problem}`];
  });
}
