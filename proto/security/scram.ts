// core: the messages and keys of SCRAM (RFC 5802, RFC 7677) as Kafka uses it, for both ends of a login: no
// channel binding, and passwords in plain UTF-8 without SASLprep.
//
//   client-first   n,,n=NAME,r=CLIENT_NONCE
//   server-first   r=CLIENT_NONCE+SERVER_NONCE,s=SALT,i=ITERATIONS
//   client-final   c=biws,r=NONCE,p=PROOF
//   server-final   v=SIGNATURE
//
// The parsers return null for a malformed message, so that no part of it ends up in an error.
import type { Hashes, HashName } from "../../base/ports/hashes.ts";
import type { Random } from "../../base/ports/random.ts";
import type { ScramCredential, ScramMechanism } from "./scram-credential.ts";

/** The range that Kafka accepts. */
export const scramIterations = { min: 4096, max: 16_384 } as const;

export const scramHashNames: Readonly<Record<ScramMechanism, HashName>> = {
  "SCRAM-SHA-256": "sha256",
  "SCRAM-SHA-512": "sha512",
};

export interface ClientFirst {
  readonly username: string;
  /** Empty if the client did not ask to act as someone else. */
  readonly authorizationId: string;
  readonly nonce: string;
  /** Such as `tokenauth`, with which Kafka's clients log in by delegation token. */
  readonly extensions: ReadonlyMap<string, string>;
  /** What the client's final message must have as `channelBinding`. */
  readonly channelBinding: string;
  /** The message without its GS2 header. */
  readonly bare: string;
}

export interface ServerFirst {
  readonly nonce: string;
  readonly salt: Uint8Array;
  readonly iterations: number;
}

export interface ClientFinal {
  readonly channelBinding: string;
  readonly nonce: string;
  readonly proof: Uint8Array;
  readonly withoutProof: string;
}

/** The three messages that proof and signature cover, exactly as they were sent. */
export interface ScramTranscript {
  readonly clientFirstBare: string;
  readonly serverFirst: string;
  readonly clientFinalWithoutProof: string;
}

const saslName = "(?:[^\\0=,]|=2C|=3D)+";
const printable = "[\\x21-\\x2b\\x2d-\\x7e]+";
const base64Text = "[A-Za-z0-9+/]+={0,2}";
const extensions = "(?:,[A-Za-z]+=[^\\0,]+)*";
const clientFirstPattern = new RegExp(
  `^([ny],(?:a=(${saslName}))?,)(n=(${saslName}),r=(${printable})(${extensions}))$`,
);
const serverFirstPattern = new RegExp(`^r=(${printable}),s=(${base64Text}),i=(\\d{1,9})${extensions}$`);
const clientFinalPattern = new RegExp(
  `^(c=(${base64Text}),r=(${printable})${extensions}),p=(${base64Text})$`,
);
const serverFinalPattern = new RegExp(`^v=(${base64Text})${extensions}$`);
/** Far more than any real message has. It bounds the work of the patterns. */
const messageLengthMax = 8192;
const gs2Header = "n,,";

const utf8 = (text: string): Uint8Array => Buffer.from(text, "utf8");
const toBase64 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64");
const fromBase64 = (text: string): Uint8Array => Buffer.from(text, "base64");
const unescapeName = (name: string): string => name.replaceAll("=2C", ",").replaceAll("=3D", "=");

function match(pattern: RegExp, message: string): RegExpExecArray | null {
  return message.length > messageLengthMax ? null : pattern.exec(message);
}

export function scramNonce(random: Random): string {
  return Buffer.from(random.bytes(18)).toString("hex");
}

export function formatClientFirst(username: string, nonce: string): { message: string; bare: string } {
  const bare = `n=${username.replaceAll("=", "=3D").replaceAll(",", "=2C")},r=${nonce}`;
  return { message: gs2Header + bare, bare };
}

export function parseClientFirst(message: string): ClientFirst | null {
  const found = match(clientFirstPattern, message);
  if (found === null) return null;
  const pairs = found[6]!.split(",").slice(1);
  return {
    username: unescapeName(found[4]!),
    authorizationId: unescapeName(found[2] ?? ""),
    nonce: found[5]!,
    extensions: new Map(pairs.map((pair) => [pair.split("=", 1)[0]!, pair.slice(pair.indexOf("=") + 1)])),
    channelBinding: toBase64(utf8(found[1]!)),
    bare: found[3]!,
  };
}

export function formatServerFirst({ nonce, salt, iterations }: ServerFirst): string {
  return `r=${nonce},s=${toBase64(salt)},i=${iterations}`;
}

export function parseServerFirst(message: string): ServerFirst | null {
  const found = match(serverFirstPattern, message);
  return found && { nonce: found[1]!, salt: fromBase64(found[2]!), iterations: Number(found[3]) };
}

export function formatClientFinalWithoutProof(nonce: string): string {
  return `c=${toBase64(utf8(gs2Header))},r=${nonce}`;
}

export function formatClientFinal(withoutProof: string, proof: Uint8Array): string {
  return `${withoutProof},p=${toBase64(proof)}`;
}

export function parseClientFinal(message: string): ClientFinal | null {
  const found = match(clientFinalPattern, message);
  if (found === null) return null;
  return {
    withoutProof: found[1]!,
    channelBinding: found[2]!,
    nonce: found[3]!,
    proof: fromBase64(found[4]!),
  };
}

export function formatServerFinal(signature: Uint8Array): string {
  return `v=${toBase64(signature)}`;
}

/** Returns the server's signature. */
export function parseServerFinal(message: string): Uint8Array | null {
  const found = match(serverFinalPattern, message);
  return found && fromBase64(found[1]!);
}

/** The keys and signatures of one mechanism. */
export class ScramKeys {
  readonly #hashes: Hashes;
  readonly #name: HashName;

  constructor(hashes: Hashes, mechanism: ScramMechanism) {
    this.#hashes = hashes;
    this.#name = scramHashNames[mechanism];
  }

  /** Takes milliseconds. Rejects if too many derivations are waiting. */
  saltPassword(password: string, salt: Uint8Array, iterations: number): Promise<Uint8Array> {
    return this.#hashes.pbkdf2(this.#name, utf8(password), salt, iterations);
  }

  /** What a server stores. The salted password cannot be recovered from it. */
  credential(saltedPassword: Uint8Array, salt: Uint8Array, iterations: number): ScramCredential {
    const storedKey = this.#hashes.hash(this.#name, this.#hmac(saltedPassword, "Client Key"));
    return { salt, iterations, storedKey, serverKey: this.#hmac(saltedPassword, "Server Key") };
  }

  clientProof(saltedPassword: Uint8Array, transcript: ScramTranscript): Uint8Array {
    const clientKey = this.#hmac(saltedPassword, "Client Key");
    return xor(clientKey, this.#sign(this.#hashes.hash(this.#name, clientKey), transcript));
  }

  /** Compares in constant time. */
  isProofValid(storedKey: Uint8Array, transcript: ScramTranscript, proof: Uint8Array): boolean {
    const signature = this.#sign(storedKey, transcript);
    if (proof.length !== signature.length) return false;
    return this.#hashes.areEqual(this.#hashes.hash(this.#name, xor(proof, signature)), storedKey);
  }

  serverSignature(serverKey: Uint8Array, transcript: ScramTranscript): Uint8Array {
    return this.#sign(serverKey, transcript);
  }

  #sign(key: Uint8Array, { clientFirstBare, serverFirst, clientFinalWithoutProof }: ScramTranscript) {
    return this.#hmac(key, `${clientFirstBare},${serverFirst},${clientFinalWithoutProof}`);
  }

  #hmac(key: Uint8Array, text: string): Uint8Array {
    return this.#hashes.hmac(this.#name, key, utf8(text));
  }
}

function xor(one: Uint8Array, other: Uint8Array): Uint8Array {
  return Uint8Array.from(one, (byte, at) => byte ^ other[at]!);
}
