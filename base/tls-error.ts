// core: why TLS could not be set up, and how to recognize TLS where plain text was expected.

export type TlsErrorKind =
  /** A key, certificate, store or setting of this end cannot be used. */
  | "settings"
  /** This end does not accept the server's certificate: untrusted, expired, or for another host. */
  | "server-certificate"
  /** The server does not accept this end's certificate, or demands one. */
  | "client-certificate"
  /** The other end does not speak TLS, or shares no version or cipher suite with this one. */
  | "protocol"
  /**
   * The server closed the connection without a response. Kafka does so on a listener without TLS, but so does
   * a proxy whose broker is restarting: this is the only kind that a retry may cure.
   */
  | "closed";

/** Its message names the likely mistake, and never contains a key or a password. */
export class TlsError extends Error {
  override readonly name = "TlsError";
  readonly kind: TlsErrorKind;

  constructor(kind: TlsErrorKind, message: string, options?: ErrorOptions) {
    super(message, options);
    this.kind = kind;
  }
}

/**
 * Whether the first bytes of a connection begin a TLS handshake or alert. As the length of a Kafka frame they
 * would mean more than 350 MB.
 */
export function startsLikeTls(bytes: Uint8Array): boolean {
  return (bytes[0] === 0x15 || bytes[0] === 0x16) && bytes[1] === 0x03;
}
