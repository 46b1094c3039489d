// adapter: the logins of an HTTP server: Basic authentication and bearer tokens. Both come from files of
// `name=secret` lines, which are read again while the server runs.
import { readFileSync, statSync } from "node:fs";
import { parseProperties } from "../formats/properties.ts";
import { GuessGate } from "../guess-gate.ts";
import { isUsableToken, tokenForm } from "../http-token.ts";
import { realClock } from "./clock.ts";
import { realHashes } from "./hashes.ts";
import { realRandom } from "./random.ts";

const reloadMs = 1_000;

export interface HttpCaller {
  readonly name: string;
  /** Otherwise the caller may only send GET and HEAD. */
  readonly mayWrite: boolean;
}

export interface HttpLogins {
  /** The values of the WWW-Authenticate header. */
  readonly challenges: readonly string[];
  /** Takes an Authorization header. Returns null if it is malformed or its secret is wrong. */
  identify(authorization: string): HttpCaller | null;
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
  /** Called when a file has become unusable. Its previous content stays in effect. */
  readonly onReloadFailure: (message: string) => void;
}

type Secrets = readonly (readonly [name: string, secret: string])[];

const basicChallenge = 'Basic realm="ottla", charset="UTF-8"';
const bearerChallenge = 'Bearer realm="ottla"';

export const basicAuthorization = (user: string, password: string): string =>
  `Basic ${Buffer.from(`${user}:${password}`).toString("base64")}`;

export const realGuessGate = (): GuessGate =>
  new GuessGate({ clock: realClock(), hashes: realHashes, random: realRandom() });

/** Compares hashes, so that the time depends on neither the content nor the length of a secret. */
function nameWithSecret(given: string, secrets: Secrets): string | null {
  const { hash, timingSafeEqual } = process.getBuiltinModule("node:crypto");
  const digest = hash("sha256", given, "buffer");
  const matches = secrets.filter(([, secret]) => timingSafeEqual(digest, hash("sha256", secret, "buffer")));
  return matches[0]?.[0] ?? null;
}

function nameOf(authorization: string, passwords: Secrets, tokens: Secrets): string | null {
  const [, scheme = "", value = ""] = /^(\w+) +(\S+)$/.exec(authorization) ?? [];
  if (scheme.toLowerCase() === "bearer") return nameWithSecret(value, tokens);
  if (scheme.toLowerCase() !== "basic") return null;
  const pairs = passwords.map(([name, password]) => [name, `${name}:${password}`] as const);
  return nameWithSecret(Buffer.from(value, "base64").toString(), pairs);
}

/** Accepts any of these tokens, with all rights. */
export function tokenLogins(tokens: readonly string[]): HttpLogins {
  const secrets = tokens.map((token) => ["token", token] as const);
  return {
    challenges: [bearerChallenge],
    identify: (authorization) => {
      const name = nameOf(authorization, [], secrets);
      return name === null ? null : { name, mayWrite: true };
    },
  };
}

/** Messages never quote a line: without "=", its name would be the secret. */
function readSecrets({ setting, path }: LoginFile, kind: "password" | "token"): Secrets {
  try {
    // A pipe or a device would block the process.
    if (!statSync(path).isFile()) throw new Error("it is not a file");
    return parseProperties(readFileSync(path, "utf8")).map(({ name, value, line }) => {
      if (name === "" || name.includes(":") || value === "")
        throw new Error(`line ${line} should be name=${kind}`);
      if (kind === "token" && !isUsableToken(value))
        throw new Error(`the token in line ${line} should have ${tokenForm}`);
      return [name, value];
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
  let secrets = readSecrets(file, kind);
  if (secrets.length === 0) throw new Error(`${file.setting}: ${file.path} has no line name=${kind}`);
  let readMs = performance.now();
  let failure: string | null = null;
  return () => {
    if (performance.now() - readMs < reloadMs) return secrets;
    readMs = performance.now();
    try {
      secrets = readSecrets(file, kind);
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

  identify(authorization: string): HttpCaller | null {
    const name = nameOf(authorization, this.#passwords(), this.#tokens());
    return name === null ? null : { name, mayWrite: this.#mayWrite(name) };
  }

  /** The Authorization header of the first writer, for calls to a server that has the same files. */
  writerAuthorization(): string | null {
    const token = this.#tokens().find(([name]) => this.#mayWrite(name));
    if (token !== undefined) return `Bearer ${token[1]}`;
    const login = this.#passwords().find(([name]) => this.#mayWrite(name));
    return login === undefined ? null : basicAuthorization(...login);
  }
}
