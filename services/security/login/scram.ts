// shell: the server's side of SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802, RFC 7677).
import type { Hashes } from "../../../base/ports/hashes.ts";
import type { Random } from "../../../base/ports/random.ts";
import {
  type ClientFirst,
  formatServerFinal,
  formatServerFirst,
  parseClientFinal,
  parseClientFirst,
  ScramKeys,
  scramNonce,
} from "../../../proto/security/scram.ts";
import type { ScramMechanism } from "../../../proto/security/scram-credential.ts";
import { type Mechanism, otherIdentity, type Step } from "./mechanism.ts";
import { type FoundCredential, type ScramUsers, withoutMetadata, wrongPassword } from "./scram-users.ts";

interface Challenged {
  readonly first: ClientFirst;
  readonly found: FoundCredential;
  readonly nonce: string;
  readonly serverFirst: string;
}

export function scramMechanism(
  env: { hashes: Hashes; random: Random },
  mechanism: ScramMechanism,
  users: ScramUsers,
): Mechanism {
  const keys = new ScramKeys(env.hashes, mechanism);
  return () => {
    let challenged: Challenged | null = null;
    return async (message) => {
      if (challenged !== null) return checkProof({ keys, users }, challenged, message);
      const first = parseClientFirst(message);
      if (first === null)
        return { kind: "refused", user: null, message: "the first SCRAM message is malformed" };
      const { username: user, authorizationId } = first;
      if (authorizationId !== "" && authorizationId !== user) return otherIdentity(user);
      if (first.extensions.get("tokenauth")?.toLowerCase() === "true")
        return { kind: "refused", user, message: "delegation tokens are not supported" };
      if (!(await users.whenCurrent())) return { kind: "undecided", reason: withoutMetadata };
      const found = users.find(user, [mechanism]);
      const nonce = first.nonce + scramNonce(env.random);
      const { salt, iterations } = found.credential;
      challenged = { first, found, nonce, serverFirst: formatServerFirst({ nonce, salt, iterations }) };
      return { kind: "challenge", bytes: Buffer.from(challenged.serverFirst) };
    };
  };
}

function checkProof(
  { keys, users }: { keys: ScramKeys; users: ScramUsers },
  { first, found, nonce, serverFirst }: Challenged,
  message: string,
): Step {
  const user = first.username;
  const final = parseClientFinal(message);
  if (final === null || final.channelBinding !== first.channelBinding)
    return { kind: "refused", user, message: "the final SCRAM message is malformed" };
  // librdkafka before 2.6.1 repeats its own nonce in front.
  if (final.nonce !== nonce && final.nonce !== first.nonce + nonce)
    return { kind: "refused", user, message: "the final SCRAM message has the wrong nonce" };
  const { credential, mechanism, isReal, isOutdated } = found;
  const transcript = {
    clientFirstBare: first.bare,
    serverFirst,
    clientFinalWithoutProof: final.withoutProof,
  };
  const isValid = keys.isProofValid(credential.storedKey, transcript, final.proof);
  if (!isValid || !isReal || isOutdated()) {
    const reason = isReal ? "wrong password" : `no such user has a ${mechanism} password`;
    return { kind: "refused", user, message: wrongPassword, reason, isOutdated };
  }
  const bytes = Buffer.from(formatServerFinal(keys.serverSignature(credential.serverKey, transcript)));
  return { kind: "accepted", user, bytes, exists: users.follow(user, [mechanism]) };
}
