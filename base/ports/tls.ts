// port: what the two ends of a TLS connection are given. Key and trust stores of every format are converted
// to PEM before they get here.

/** A private key that is not encrypted, and its certificate chain with the end's own certificate first. */
export interface TlsIdentity {
  readonly key: string;
  readonly chain: string;
}

export interface TlsMaterial {
  /** Null: this end has no certificate. */
  readonly identity: TlsIdentity | null;
  /** The trusted certificates. Null: a client trusts Node's authorities, and a server trusts none. */
  readonly trusted: readonly string[] | null;
}

/** Material that can be replaced while it is in use. Open connections keep what they began with. */
export interface TlsSource {
  /** The same object until the material changes. */
  current(): TlsMaterial;
}

interface TlsParameters {
  readonly source: TlsSource;
  /** "TLSv1.2", "TLSv1.3". Default: both. */
  readonly protocols?: readonly string[] | undefined;
  /** IANA names. Default: Node's. */
  readonly cipherSuites?: readonly string[] | undefined;
}

export interface ClientTls extends TlsParameters {
  /** "chain" does not compare the host name; "none" accepts any certificate. */
  readonly verify: "full" | "chain" | "none";
  /** The name to send and to verify. Default: the host. */
  readonly serverName?: string | undefined;
}

export interface ServerTls extends TlsParameters {
  readonly clientAuth: "none" | "requested" | "required";
  readonly handshakeTimeoutMs: number;
}
