// adapter: verifies JSON Web Tokens with jose, against the keys that the identity provider publishes (JWKS).
// Loaded only if a listener has OAUTHBEARER.
import { readFile } from "node:fs/promises";
import { createLocalJWKSet, errors, type JWTPayload, type JWTVerifyOptions, jwtVerify } from "jose";
import type { Clock } from "../../../base/ports/clock.ts";
import type { Log } from "../../../base/ports/log.ts";
import { sleep } from "../../../base/with-timeout.ts";
import type { OAuthConfig } from "../../config/login-config.ts";
import { ConfigError } from "../../config/setting-types.ts";
import type { TokenVerdict, TokenVerifier } from "./oauthbearer.ts";

/** Asymmetric only: with a shared secret, whoever can read the keys could sign tokens. */
const algorithms = "RS256 RS384 RS512 PS256 PS384 PS512 ES256 ES384 ES512 EdDSA Ed25519".split(" ");
/** Anyone can send a token with an unknown key id, so the provider is asked no more often than this. */
const fetchIntervalMs = 2_000;
const fetchTimeoutMs = 5_000;
const keySetBytesMax = 1024 * 1024;

type KeySet = ReturnType<typeof createLocalJWKSet>;

export class JwtVerifier implements TokenVerifier {
  readonly #config: OAuthConfig;
  readonly #clock: Clock;
  readonly #log: Log;
  #keys: KeySet | null = null;
  #loadedMs = Number.NEGATIVE_INFINITY;
  #triedMs = Number.NEGATIVE_INFINITY;
  /** Why the last attempt to load the keys failed. */
  #failure: string | null = null;
  #loading: Promise<void> | null = null;

  private constructor(env: { clock: Clock; log: Log }, config: OAuthConfig) {
    this.#config = config;
    this.#clock = env.clock;
    this.#log = env.log;
  }

  /** Throws ConfigError if a file has no usable keys. A provider that is down does not stop the start. */
  static async open(env: { clock: Clock; log: Log }, config: OAuthConfig): Promise<JwtVerifier> {
    const verifier = new JwtVerifier(env, config);
    const loading = verifier.#reload();
    if (new URL(config.jwksUrl).protocol !== "file:") return verifier;
    await loading;
    if (verifier.#failure !== null) throw new ConfigError(`${config.jwksSetting}: ${verifier.#failure}`);
    return verifier;
  }

  async verify(token: string): Promise<TokenVerdict> {
    if (this.#clock.monotonicMs() - this.#loadedMs >= this.#config.refreshMs) {
      const loading = this.#reload();
      // While the provider is down, logins use the old keys and do not wait for it.
      if (this.#keys === null || this.#failure === null) await loading;
    }
    let verdict = await this.#check(token);
    if (verdict === "unknown key" && this.#keys !== null) {
      await this.#reload();
      verdict = await this.#check(token);
    }
    if (verdict !== "unknown key") return verdict;
    if (this.#failure !== null)
      return { kind: "undecided", reason: `the identity provider's keys are unavailable: ${this.#failure}` };
    return {
      kind: "invalid",
      problem: "the token is signed with a key that the identity provider does not list",
    };
  }

  async #check(token: string): Promise<TokenVerdict | "unknown key"> {
    if (this.#keys === null) return "unknown key";
    const { issuer, audiences, allowsMissingAudience, clockSkewSeconds, subjectClaim } = this.#config;
    try {
      const payload = await verifyWithAny(token, this.#keys, {
        algorithms,
        issuer,
        clockTolerance: clockSkewSeconds,
        currentDate: new Date(this.#clock.wallMs()),
        requiredClaims: allowsMissingAudience ? ["exp"] : ["exp", "aud"],
      });
      if (payload.aud !== undefined && ![payload.aud].flat().some((one) => audiences.includes(one)))
        return {
          kind: "invalid",
          problem: "the token's audience is not in sasl.oauthbearer.expected.audience",
        };
      const subject = payload[subjectClaim];
      if (typeof subject !== "string" || subject.trim() === "")
        return { kind: "invalid", problem: `the token has no "${subjectClaim}" claim to name the user` };
      return { kind: "valid", subject, expiresAtMs: payload.exp! * 1000 };
    } catch (error) {
      if (error instanceof errors.JWKSNoMatchingKey) return "unknown key";
      return { kind: "invalid", problem: problemOf(error) };
    }
  }

  /** Never rejects. The old keys stay if it fails. */
  #reload(): Promise<void> {
    this.#loading ??= this.#load().finally(() => {
      this.#loading = null;
    });
    return this.#loading;
  }

  async #load(): Promise<void> {
    const waitMs = this.#triedMs + fetchIntervalMs - this.#clock.monotonicMs();
    if (waitMs > 0) await sleep(this.#clock, waitMs);
    try {
      this.#keys = parseKeySet(await download(new URL(this.#config.jwksUrl)));
      this.#loadedMs = this.#clock.monotonicMs();
      this.#failure = null;
    } catch (error) {
      const { message, cause } = error as Error;
      const failure = cause instanceof Error ? cause.message : message;
      const fields = { setting: this.#config.jwksSetting, error: failure };
      if (failure !== this.#failure) this.#log.warn(fields, "cannot load the identity provider's keys");
      this.#failure = failure;
    }
    this.#triedMs = this.#clock.monotonicMs();
  }
}

/** A token without a key id may match several keys. */
async function verifyWithAny(token: string, keys: KeySet, options: JWTVerifyOptions): Promise<JWTPayload> {
  try {
    return (await jwtVerify(token, keys, options)).payload;
  } catch (error) {
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error;
    for await (const key of error) {
      try {
        return (await jwtVerify(token, key, options)).payload;
      } catch (failure) {
        if (!(failure instanceof errors.JWSSignatureVerificationFailed)) throw failure;
      }
    }
    throw new errors.JWSSignatureVerificationFailed();
  }
}

/** Claims are checked after the signature, so only the holder of a real token learns about them. */
function problemOf(error: unknown): string {
  if (error instanceof errors.JWTExpired) return "the token has expired; get a new one, or check the clocks";
  if (error instanceof errors.JWTClaimValidationFailed) {
    if (error.reason === "missing") return `the token has no "${error.claim}" claim`;
    if (error.claim === "iss") return "the token's issuer is not sasl.oauthbearer.expected.issuer";
    if (error.claim === "nbf") return "the token is not valid yet; check the clocks";
    return `the token's "${error.claim}" claim is invalid`;
  }
  if (error instanceof errors.JOSEAlgNotAllowed)
    return "the token is unsigned or signed with a shared secret; use RSA, ECDSA or EdDSA";
  if (error instanceof errors.JWSSignatureVerificationFailed) return "the token's signature is invalid";
  return "the token is not a signed JSON Web Token that the provider's keys can verify";
}

async function download(url: URL): Promise<string> {
  if (url.protocol === "file:") return readFile(url, "utf8");
  const response = await fetch(url, { redirect: "error", signal: AbortSignal.timeout(fetchTimeoutMs) });
  if (!response.ok) {
    await response.body?.cancel();
    throw new Error(`the provider responded with status ${response.status}`);
  }
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of response.body ?? []) {
    bytes += chunk.length;
    if (bytes > keySetBytesMax) throw new Error(`the key set is larger than ${keySetBytesMax} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks).toString("utf8");
}

function parseKeySet(text: string): KeySet {
  try {
    const set = JSON.parse(text);
    if (set.keys.length > 0) return createLocalJWKSet(set);
  } catch {
    // The parser's message would quote the text, which may be a private key given by mistake.
  }
  throw new Error('expected a JSON Web Key Set, {"keys":[...]}, with at least one key');
}
