// adapter: the hashed passwords of HTTP logins: scrypt (RFC 7914), written as a PHC string.
import { remember } from "../guess-gate.ts";
import { Mailbox } from "../mailbox.ts";

export interface PasswordHash {
  readonly text: string;
  readonly cost: { readonly N: number; readonly r: number; readonly p: number };
  readonly salt: Buffer;
  readonly key: Buffer;
}

const prefix = "$scrypt$";
/** Takes only 16 MiB, which a small process can afford, and compensates with five passes. */
const usualCost = "ln=14,r=8,p=5";
const memoryMax = 128 * 1024 * 1024;
const waitingMax = 256;

const crypto = () => process.getBuiltinModule("node:crypto");
const base64 = (bytes: Buffer): string => bytes.toString("base64").replaceAll("=", "");

/**
 * Also true for a hash that is in quotes or follows another line, so that it is not taken for a plain
 * password.
 */
export const looksHashed = (text: string): boolean => text.includes(prefix);

/**
 * The hash formats of crypt, htpasswd, LDAP and Jetty. Confluent's servers use Jetty's, with roles after a
 * comma.
 */
const foreignHashes = [
  /^\$(2[abxy]|apr1|[1567]|g?y|argon2\w+)\$\S+\$\S{22}/,
  /^\{S?(SHA\d*|MD5)\}[a-z\d+/]{22}/i,
  /^OBF:([a-z\d]{4}|U[a-z\d]{4}){2,}($|[\s,"'])/,
  /^MD5:[\da-f]{32}/i,
  /^CRYPT:\S{13}/,
];

/** Also matches a hash in quotes, or after the name of its scheme, as in `{bcrypt}$2a$...`. */
export function isForeignHash(text: string): boolean {
  const bare = text.replace(/^["']?(\{[\w-]+\}(?=\$))?/, "");
  return foreignHashes.some((form) => form.test(bare));
}

/** Null if it is malformed, or would take too much memory or time. */
export function parsePasswordHash(text: string): PasswordHash | null {
  const form = /^\$scrypt\$ln=([1-9]\d?),r=([2-9]|[1-9]\d),p=([1-9]|1[0-6])\$([\w+/]{11,})\$([\w+/]{22,86})$/;
  const [, ln, r, p, salt, key] = form.exec(text.trimEnd()) ?? [];
  if (salt === undefined || key === undefined) return null;
  const cost = { N: 2 ** Number(ln), r: Number(r), p: Number(p) };
  if (128 * cost.N * cost.r > memoryMax) return null;
  return { text, cost, salt: Buffer.from(salt, "base64"), key: Buffer.from(key, "base64") };
}

let waiting = 0;
const hashing = new Mailbox({ name: "password hashing" });

/** On Node's thread pool, and one at a time, because disk syncs need the other threads. */
function derive(password: string, { cost, salt, key }: PasswordHash): Promise<Buffer> {
  if (waiting >= waitingMax) return Promise.reject(new Error("too many passwords are waiting to be hashed"));
  waiting++;
  const start = () =>
    new Promise<Buffer>((resolve, reject) =>
      crypto().scrypt(password, salt, key.length, { ...cost, maxmem: 2 * memoryMax }, (error, derived) =>
        error === null ? resolve(derived) : reject(error),
      ),
    );
  return hashing.post(start).finally(() => waiting--);
}

export async function hashPassword(password: string): Promise<string> {
  const head = `${prefix}${usualCost}$${base64(crypto().randomBytes(16))}$`;
  return head + base64(await derive(password, parsePasswordHash(head + base64(Buffer.alloc(32)))!));
}

/** Remembers its verdicts, so that a password is hashed once, and not for every request. */
export class PasswordChecks {
  readonly #key = crypto().randomBytes(32);
  /** By a keyed hash of all arguments. Wrong passwords cannot push right ones out. */
  readonly #right = new Map<string, Promise<boolean>>();
  readonly #others = new Map<string, Promise<boolean>>();

  /** Rejects if too many checks are waiting. */
  matches(name: string, password: string, hash: PasswordHash): Promise<boolean> {
    const id = crypto()
      .createHmac("sha256", this.#key)
      .update(`${hash.text} ${name}:${password}`)
      .digest("base64");
    const known = this.#right.get(id) ?? this.#others.get(id);
    if (known !== undefined) return known;
    const verdict = derive(password, hash).then((derived) => crypto().timingSafeEqual(derived, hash.key));
    remember(this.#others, id, verdict);
    verdict.then(
      (isRight) => isRight && remember(this.#right, id, verdict),
      () => this.#others.delete(id),
    );
    return verdict;
  }
}
