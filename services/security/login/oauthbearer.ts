// shell: the server's side of OAUTHBEARER (RFC 7628).
import { type Mechanism, otherIdentity } from "./mechanism.ts";

export type TokenVerdict =
  | { readonly kind: "valid"; readonly subject: string; readonly expiresAtMs: number }
  /** `problem` quotes nothing of the token. */
  | { readonly kind: "invalid"; readonly problem: string }
  | { readonly kind: "undecided"; readonly reason: string };

export interface TokenVerifier {
  verify(token: string): Promise<TokenVerdict>;
}

const separator = "\x01";

export function oauthBearerMechanism(verifier: TokenVerifier): Mechanism {
  return () => async (message) => {
    const parsed = parseMessage(message);
    if (parsed === null)
      return { kind: "refused", user: null, message: "the OAUTHBEARER message is malformed" };
    const verdict = await verifier.verify(parsed.token);
    if (verdict.kind === "undecided") return verdict;
    if (verdict.kind === "invalid") {
      const challenge = Buffer.from('{"status":"invalid_token"}');
      return { kind: "refused", user: null, message: verdict.problem, challenge };
    }
    const { subject: user, expiresAtMs } = verdict;
    if (parsed.authorizationId !== "" && parsed.authorizationId !== user) return otherIdentity(user);
    return { kind: "accepted", user, bytes: new Uint8Array(0), expiresAtMs };
  };
}

/** `n,[a=NAME],^Aauth=Bearer TOKEN^A[key=value^A...]^A`. Extensions are ignored. */
function parseMessage(message: string): { authorizationId: string; token: string } | null {
  if (!message.endsWith(separator + separator)) return null;
  const [header, ...pairs] = message.slice(0, -2).split(separator);
  const name = /^[ny],(?:a=([^,]+))?,$/.exec(header!);
  const auth = pairs.filter((pair) => pair.startsWith("auth="));
  const token = auth.length === 1 ? /^auth=bearer +(\S+)$/i.exec(auth[0]!) : null;
  if (name === null || token === null) return null;
  return { authorizationId: (name[1] ?? "").replaceAll("=2C", ",").replaceAll("=3D", "="), token: token[1]! };
}
