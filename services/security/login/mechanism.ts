// core: what the SASL mechanisms have in common on the broker.

export interface Accepted {
  readonly kind: "accepted";
  readonly user: string;
  /** The server's last message; often empty. */
  readonly bytes: Uint8Array;
  /** When the credential expires, in Unix time. */
  readonly expiresAtMs?: number;
  /** For users of the cluster's metadata: false once the user is deleted. */
  readonly exists?: () => boolean;
}

export interface Refused {
  readonly kind: "refused";
  /** As the client gave it. */
  readonly user: string | null;
  /** For the client. It must not reveal whether the user exists. */
  readonly message: string;
  /** For the broker's logs. Default: `message`. */
  readonly reason?: string;
  /** Sent first, without an error code; the refusal is then the response to the client's next message. */
  readonly challenge?: Uint8Array;
  /** True if the user's credentials have changed since they were checked. */
  readonly isOutdated?: () => boolean;
}

export type Step =
  | Accepted
  | Refused
  | { readonly kind: "challenge"; readonly bytes: Uint8Array }
  /** The broker cannot decide now. Clients take a refusal as final, so it closes without a response. */
  | { readonly kind: "undecided"; readonly reason: string };

/** One login. It is called with each message of the client, for as long as it returns challenges. */
export type Exchange = (message: string) => Promise<Step>;

/** Starts a login. */
export type Mechanism = () => Exchange;

/** No mechanism lets a user act as someone else. */
export function otherIdentity(user: string): Refused {
  return { kind: "refused", user, message: "the authorization id must be empty or the user's own name" };
}
