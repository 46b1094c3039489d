// shell: the server's side of PLAIN (RFC 4616). It accepts the users of the listener's JAAS text, and the
// cluster's SCRAM users.
import type { Hashes } from "../../../base/ports/hashes.ts";
import type { Random } from "../../../base/ports/random.ts";
import { ScramKeys } from "../../../proto/security/scram.ts";
import type { ScramMechanism } from "../../../proto/security/scram-credential.ts";
import { type Mechanism, otherIdentity, type Step } from "./mechanism.ts";
import { type FoundCredential, type ScramUsers, withoutMetadata, wrongPassword } from "./scram-users.ts";

const stored: readonly ScramMechanism[] = ["SCRAM-SHA-256", "SCRAM-SHA-512"];
const rememberedMax = 10_000;
const empty = new Uint8Array(0);

export function plainMechanism(
  env: { hashes: Hashes; random: Random },
  passwords: ReadonlyMap<string, string>,
  users: ScramUsers,
): Mechanism {
  const logins = new PlainLogins(env, passwords, users);
  return () => (message) => logins.check(message);
}

class PlainLogins {
  readonly #hashes: Hashes;
  readonly #users: ScramUsers;
  readonly #key: Uint8Array;
  /** Keyed hashes of the JAAS text's passwords. They have one length, so they compare in constant time. */
  readonly #configured: ReadonlyMap<string, Uint8Array>;
  /**
   * Checks against SCRAM credentials that succeeded or are in progress, by a keyed hash of credential, name
   * and password. A derivation takes milliseconds, and the clients of one application reconnect together.
   */
  readonly #checks = new Map<string, Promise<boolean>>();

  constructor(
    env: { hashes: Hashes; random: Random },
    passwords: ReadonlyMap<string, string>,
    users: ScramUsers,
  ) {
    this.#hashes = env.hashes;
    this.#users = users;
    this.#key = env.random.bytes(32);
    this.#configured = new Map([...passwords].map(([user, password]) => [user, this.#digest(password)]));
  }

  async check(message: string): Promise<Step> {
    const [authorizationId, user, password, more] = message.split("\0", 4);
    if (!user || !password || more !== undefined)
      return { kind: "refused", user: null, message: "PLAIN needs a user name and a password" };
    if (authorizationId !== "" && authorizationId !== user) return otherIdentity(user);
    const configured = this.#configured.get(user);
    const isConfigured = this.#hashes.areEqual(this.#digest(password), configured ?? this.#key);
    if (isConfigured && configured !== undefined) return { kind: "accepted", user, bytes: empty };

    if (!(await this.#users.whenCurrent())) return { kind: "undecided", reason: withoutMetadata };
    const found = this.#users.find(user, stored);
    const matches = await this.#matches(found, user, password).catch(() => null);
    if (matches === null) return { kind: "undecided", reason: "too many passwords are being checked" };
    const { isReal, isOutdated } = found;
    if (matches && isReal && !isOutdated())
      return { kind: "accepted", user, bytes: empty, exists: this.#users.follow(user, stored) };
    const reason = isReal || configured !== undefined ? "wrong password" : "no such user";
    return { kind: "refused", user, message: wrongPassword, reason, isOutdated };
  }

  #matches({ mechanism, credential }: FoundCredential, user: string, password: string): Promise<boolean> {
    const { salt, iterations, storedKey } = credential;
    const digest = this.#digest(`${Buffer.from(storedKey).toString("hex")}\0${user}\0${password}`);
    const id = Buffer.from(digest).toString("base64");
    const known = this.#checks.get(id);
    if (known !== undefined) return known;
    const keys = new ScramKeys(this.#hashes, mechanism);
    const check = keys
      .saltPassword(password, salt, iterations)
      .then((salted) =>
        this.#hashes.areEqual(keys.credential(salted, salt, iterations).storedKey, storedKey),
      );
    if (this.#checks.size >= rememberedMax) this.#checks.delete(this.#checks.keys().next().value!);
    this.#checks.set(id, check);
    const forget = (): boolean => this.#checks.delete(id);
    check.then((matches) => matches || forget(), forget);
    return check;
  }

  #digest(text: string): Uint8Array {
    return this.#hashes.hmac("sha256", this.#key, Buffer.from(text));
  }
}
