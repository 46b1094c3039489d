// adapter: the logins of an HTTP server: Basic authentication and bearer tokens. Both come from files of
// `name=secret` lines, which are read again while the server runs. A password may be hashed.
import { readFileSync, statSync } from "node:fs";
import { parseProperties } from "../formats/properties.ts";
import { GuessGate } from "../guess-gate.ts";
import { isUsableToken, tokenForm } from "../http-token.ts";
import { basicAuthorization } from "../text.ts";
import { realClock } from "./clock.ts";
import { realHashes } from "./hashes.ts";
import { isForeignHash, looksHashed, PasswordChecks, parsePasswordHash } from "./password-hash.ts";
import { realRandom } from "./random.ts";

const reloadMs = 1_000;

export interface HttpCaller {
  readonly name: string;
  /** Otherwise the caller may only send GET and HEAD. */
  readonly mayWrite: boolean;
}

type Identified = HttpCaller | null | "busy";

export interface HttpLogins {
  /** The values of the WWW-Authenticate header. */
  readonly challenges: readonly string[];
  /**
   * Takes an Authorization header and the sender's address. Resolves with null if the header is malformed or
   * its secret is wrong, and with "busy" if it was not checked, because too many others are waiting.
   */
  identify(authorization: string, address: string): Promise<Identified>;
}

export interface LoginFile {
  /** The setting that names the file, for messages. */
  readonly setting: string;
  readonly path: string;
}

export interface LoginFiles {
  readonly passwords: LoginFile | null;
  readonly tokens: LoginFile | null;
  /** The names that may make changes. Null allows everyone who can log in. */
  readonly writers: readonly string[] | null;
  /**
   * Called when a line is ignored, or a file has become unusable and its previous content stays in effect.
   */
  readonly onReloadFailure: (message: string) => void;
}

type Secrets = readonly (readonly [name: string, secret: string])[];

const basicChallenge = 'Basic realm="ottla", charset="UTF-8"';
const bearerChallenge = 'Bearer realm="ottla"';

export const realGuessGate = (): GuessGate =>
  new GuessGate({ clock: realClock(), hashes: realHashes, random: realRandom() });

/** Compares hashes, so that the time depends on neither the content nor the length of a secret. */
function nameWithSecret(given: string, secrets: Secrets): string | null {
  const { hash, timingSafeEqual } = process.getBuiltinModule("node:crypto");
  const digest = hash("sha256", given, "buffer");
  const matches = secrets.filter(([, secret]) => timingSafeEqual(digest, hash("sha256", secret, "buffer")));
  return matches[0]?.[0] ?? null;
}

function partsOf(authorization: string): { scheme: string; value: string } {
  const [, scheme = "", value = ""] = /^(\w+) +(\S+)$/.exec(authorization) ?? [];
  return { scheme: scheme.toLowerCase(), value };
}

/** Checks Authorization headers no faster than an address may guess. */
function guarded(
  verify: (authorization: string) => Identified | Promise<Identified>,
): HttpLogins["identify"] {
  const guesses = realGuessGate();
  const isRight = (result: Identified): boolean | null => (result === "busy" ? null : result !== null);
  return (secret, address) => guesses.check({ address, secret }, () => verify(secret), isRight);
}

/** Accepts any of these tokens, with all rights. */
export function tokenLogins(tokens: readonly string[]): HttpLogins {
  const secrets = tokens.map((token) => ["token", token] as const);
  return {
    challenges: [bearerChallenge],
    identify: guarded((authorization) => {
      const { scheme, value } = partsOf(authorization);
      const name = scheme === "bearer" ? nameWithSecret(value, secrets) : null;
      return name === null ? null : { name, mayWrite: true };
    }),
  };
}

/** Messages never quote a line: without "=", its name would be the secret. */
function readSecrets(
  { setting, path }: LoginFile,
  kind: "password" | "token",
  warn: (message: string) => void,
): Secrets {
  try {
    // A pipe or a device would block the process.
    if (!statSync(path).isFile()) throw new Error("it is not a file");
    return parseProperties(readFileSync(path, "utf8")).flatMap(({ name, value, line }): Secrets => {
      if (name === "" || name.includes(":") || value === "")
        throw new Error(`line ${line} should be name=${kind}`);
      if (kind === "token" && !isUsableToken(value))
        throw new Error(`the token in line ${line} should have ${tokenForm}`);
      if (looksHashed(value) && kind === "token")
        throw new Error(`the token in line ${line} is hashed, but only passwords can be`);
      if (looksHashed(value) && parsePasswordHash(value) === null)
        throw new Error(`the hash in line ${line} is damaged; make one with ottla security hash-password`);
      if (kind === "token" || !isForeignHash(value)) return [[name, value]];
      const remedy = "make a new line with ottla security hash-password";
      warn(`${setting}: line ${line} of ${path} has another program's hash, and is ignored; ${remedy}`);
      return [];
    });
  } catch (error) {
    const reason = (error as Error).name === "Error" ? (error as Error).message : "it has an invalid escape";
    throw new Error(`${setting}: ${path} cannot be used: ${reason}`);
  }
}

/** Returns a function that gives the file's secrets, at most a second old. */
function watchSecrets(
  file: LoginFile | null,
  kind: "password" | "token",
  onFailure: (message: string) => void,
): () => Secrets {
  if (file === null) return () => [];
  const warned = new Set<string>();
  const warn = (message: string): void => {
    if (!warned.has(message)) onFailure(message);
    warned.add(message);
  };
  let secrets = readSecrets(file, kind, warn);
  if (secrets.length === 0) throw new Error(`${file.setting}: ${file.path} has no line name=${kind}`);
  let readMs = performance.now();
  let failure: string | null = null;
  return () => {
    if (performance.now() - readMs < reloadMs) return secrets;
    readMs = performance.now();
    try {
      secrets = readSecrets(file, kind, warn);
      failure = null;
    } catch (error) {
      const { message } = error as Error;
      if (message !== failure) onFailure(`${message}; its previous content stays in effect`);
      failure = message;
    }
    return secrets;
  };
}

/** A name may have several lines, so that its secret can be replaced without an interruption. */
export class FileLogins implements HttpLogins {
  readonly challenges: readonly string[];
  readonly identify: HttpLogins["identify"] = guarded((authorization) => this.#verify(authorization));
  readonly #checks = new PasswordChecks();
  readonly #passwords: () => Secrets;
  readonly #tokens: () => Secrets;
  readonly #writers: readonly string[] | null;

  /** Throws an Error that names the setting if a file is unreadable, malformed or empty. */
  constructor({ passwords, tokens, writers, onReloadFailure }: LoginFiles) {
    this.challenges = [...(passwords ? [basicChallenge] : []), ...(tokens ? [bearerChallenge] : [])];
    this.#passwords = watchSecrets(passwords, "password", onReloadFailure);
    this.#tokens = watchSecrets(tokens, "token", onReloadFailure);
    this.#writers = writers;
  }

  #mayWrite(name: string): boolean {
    return this.#writers?.includes(name) ?? true;
  }

  async #verify(authorization: string): Promise<Identified> {
    const { scheme, value } = partsOf(authorization);
    try {
      const pair = scheme === "basic" ? Buffer.from(value, "base64").toString() : "";
      const name = scheme === "bearer" ? nameWithSecret(value, this.#tokens()) : await this.#userOf(pair);
      return name === null ? null : { name, mayWrite: this.#mayWrite(name) };
    } catch {
      // Too many passwords are waiting to be hashed.
      return "busy";
    }
  }

  /** Takes `name:password`. */
  async #userOf(pair: string): Promise<string | null> {
    const lines = this.#passwords();
    const plain = lines.filter(([, secret]) => !looksHashed(secret));
    const found = nameWithSecret(
      pair,
      plain.map(([name, password]) => [name, `${name}:${password}`]),
    );
    const [, name, password] = /^([^:]+):(.+)$/s.exec(pair) ?? [];
    if (found !== null || name === undefined || password === undefined) return found;
    const hashed = lines.filter(([, secret]) => looksHashed(secret));
    const own = hashed.filter(([one]) => one === name);
    // A name without a hash takes as long as one that has one.
    for (const line of own.length > 0 ? own : hashed.slice(0, 1)) {
      const matches = await this.#checks.matches(name, password, parsePasswordHash(line[1])!);
      if (matches && line[0] === name) return name;
    }
    return null;
  }

  /**
   * The Authorization header of the first writer, for calls to a server that has the same files. Null if all
   * writers have only hashed passwords.
   */
  writerAuthorization(): string | null {
    const token = this.#tokens().find(([name]) => this.#mayWrite(name));
    if (token !== undefined) return `Bearer ${token[1]}`;
    const login = this.#passwords().find(([name, secret]) => this.#mayWrite(name) && !looksHashed(secret));
    return login === undefined ? null : basicAuthorization(...login);
  }
}
