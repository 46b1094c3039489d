// port: the configuration of the two ends of a TLS connection. Key and trust stores of every format are
// converted to PEM before they get here.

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
  /** Details of the certificates. Present in material that was loaded from a `TlsSpec`. */
  readonly details?: {
    readonly chain: readonly CertificateInfo[];
    readonly trusted: readonly CertificateInfo[];
    /** Null without an identity. The first call verifies signatures. */
    appraisal(): Appraisal | null;
    /** `chain` and `trusted` with their keys and origins. The first call hashes the keys. */
    stored(): Readonly<Record<"chain" | "trusted", readonly StoredCertificate[]>>;
  };
}

/** An end's own certificate, as another end with the same trust store sees it. */
export interface Appraisal {
  /** From the own certificate to a trusted one, or else as far as the chain goes. */
  readonly path: readonly ChainLink[];
  readonly isTrusted: boolean;
  /** The `keyId` of each trusted certificate. */
  readonly trustedKeys: readonly string[];
  isValidFor(host: string): boolean;
}

export interface ChainLink extends CertificateInfo {
  /** A short hash of the public key. */
  readonly keyId: string;
  /**
   * Names the key usage that the certificate lacks for that side of a connection, or is null if it lacks
   * none.
   */
  readonly lacks: Readonly<Record<"server" | "client", string | null>>;
}

export interface StoredCertificate extends CertificateInfo, Pick<ChainLink, "keyId"> {
  /** The setting, with the path if it names a file. */
  readonly origin: string;
  /** Whether a replacement takes effect without a restart. */
  readonly isReloaded: boolean;
}

export interface CertificateInfo {
  /** Both in the form of RFC 2253, as Java writes it. */
  readonly subject: string;
  readonly issuer: string;
  /** The host names and addresses among its subject alternative names. */
  readonly names: readonly string[];
  readonly validFromMs: number;
  readonly validToMs: number;
}

/** PEM, PKCS12 or JKS, recognized by content. `name` is the setting or option that error messages mention. */
export type TlsInput =
  | { readonly name: string; readonly path: string }
  | { readonly name: string; readonly content: string | Uint8Array };

/** Where material comes from: either `keyStore`, or `key` and `certificate`, or neither. */
export interface TlsSpec {
  readonly keyStore?: TlsInput | undefined;
  readonly keyStorePassword?: string | undefined;
  readonly key?: TlsInput | undefined;
  readonly certificate?: TlsInput | undefined;
  /** Default: the password of the key store. */
  readonly keyPassword?: string | undefined;
  readonly trust?: readonly TlsInput[] | undefined;
  readonly trustStorePassword?: string | undefined;
  /** As in `ClientTls` and `ServerTls`. Given here too, they are checked at once. */
  readonly protocols?: readonly string[] | undefined;
  readonly cipherSuites?: readonly string[] | undefined;
  /** A reason to keep the material in use although its files have changed. Null: there is none. */
  readonly objectionTo?: ((next: TlsMaterial, inUse: TlsMaterial) => string | null) | undefined;
  /** Called when the files have changed. With an error, the previous material stays in use. */
  readonly onReload?: ((error: Error | null) => void) | undefined;
}

/** Material that can be replaced while it is in use. Open connections keep what they began with. */
export interface TlsSource {
  /** The same object until the material changes. */
  current(): TlsMaterial;
  /** Why the files' content is not in use. Null: it is. */
  refusal?(): string | null;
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
  /** A reason to refuse the holder of a valid certificate, as if it were not valid. Null: there is none. */
  readonly refusalOf?: ((subject: string) => string | null) | undefined;
  /** The application protocol to agree on, such as "h2". */
  readonly alpn?: string | undefined;
}
