// shell: logs in on a connection with SASL: PLAIN (RFC 4616), SCRAM (RFC 5802), OAUTHBEARER (RFC 7628) or
// the program's own mechanism. Errors name the user and the likely mistake, and never contain a password or
// token.
import type { ClientEnv } from "../../base/ports/env.ts";
import type { Address } from "../../base/ports/network.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { BrokerError, ErrorCode, errorInfo } from "../../proto/errors.ts";
import { type ApiDefinition, apis } from "../../proto/kafka/apis.ts";
import type { Input } from "../../proto/kafka/schema.ts";
import * as scram from "../../proto/security/scram.ts";
import type { ScramMechanism } from "../../proto/security/scram-credential.ts";
import { asError, ClientError, LoginError } from "../errors.ts";
import { addressText } from "../options/connection-options.ts";
import {
  type CustomLogin,
  isCustomLogin,
  type PasswordLogin,
  type SaslOptions,
} from "../options/security-options.ts";
import {
  bearerToken,
  claimsOf,
  forgetToken,
  sourceName,
  spareToken,
  type TokenLogin,
} from "./bearer-token.ts";
import {
  currentPause,
  endPause,
  isOutage,
  LoginOutage,
  loginFailure,
  noteFailure,
  trustLogin,
} from "./login-outage.ts";
import { OptionCache } from "./option-cache.ts";

export interface LoginChannel {
  readonly address: Address;
  /** How long to wait for a token, or for a custom login. */
  readonly timeoutMs: number;
  /** Settles with the reason when the connection ends. */
  readonly ended: Promise<Error>;
  send<Req, Res>(api: ApiDefinition<Req, Res>, body: Input<Req>): Promise<Res>;
}

export interface LoginSession {
  /** As far as the client can tell; null if it cannot. */
  readonly principal: string | null;
  /** The broker closes the connection at the first request after this time. 0: never. */
  readonly lifetimeMs: number;
}

/** The broker has too many logins at the moment, which says nothing about the credentials. */
export class ThrottledLoginError extends ClientError {}

/** Amazon MSK uses the error code of a wrong password, with the text "Too many connects". */
const throttlingText = /too many (connect|request)|rate exceeded/i;

/** Kafka stores at most 16,384, but other brokers may have more. A forged count must not stall the client. */
const iterationsMax = 1_000_000;

/** Deriving one takes milliseconds, and all brokers of a cluster have the same salt. */
const saltedPasswords = new OptionCache<{ input: string; salted: Promise<Uint8Array> }>();

/** Rejects with ClientError: AUTHENTICATION_FAILED, LoginOutage, or the connection's own error. */
export async function logIn(env: ClientEnv, sasl: SaslOptions, channel: LoginChannel): Promise<LoginSession> {
  const login = new Login(env, sasl, channel);
  if (!isCustomLogin(sasl) && "username" in sasl) return await login.withPassword(sasl);
  const session = await (isCustomLogin(sasl) ? login.withCustom(sasl) : login.withToken(sasl));
  trustLogin(sasl);
  endPause(env, sasl);
  return session;
}

/** Throws like `logIn` while there are no credentials to use, which spares the broker a connection. */
export function checkCredentials(env: ClientEnv, sasl: SaslOptions, address: Address): void {
  const pause = currentPause(env, sasl);
  if (pause === null || spareToken(env, sasl) !== null) return;
  throw loginFailure(sasl, pause.kind, `${actionOf(sasl, address)}: ${pause.problem}`);
}

function actionOf(sasl: SaslOptions, address: Address): string {
  const user = "username" in sasl ? ` as ${JSON.stringify(sasl.username)}` : "";
  return `log in to ${addressText(address)}${user} with ${sasl.mechanism.toUpperCase()}`;
}

/**
 * The mechanisms of a listener that requires a login; empty if it requires none. The connection cannot be
 * used afterwards.
 */
export async function requiredMechanisms(send: LoginChannel["send"]): Promise<readonly string[]> {
  const { errorCode, mechanisms } = await send(apis.SaslHandshake, { mechanism: "NONE" });
  return errorCode === ErrorCode.UNSUPPORTED_SASL_MECHANISM ? mechanisms : [];
}

class Login {
  readonly #env: ClientEnv;
  readonly #channel: LoginChannel;
  readonly #mechanism: string;
  readonly #action: string;
  #lifetimeMs = 0;

  constructor(env: ClientEnv, sasl: SaslOptions, channel: LoginChannel) {
    this.#env = env;
    this.#channel = channel;
    this.#mechanism = sasl.mechanism.toUpperCase();
    this.#action = actionOf(sasl, channel.address);
  }

  async withPassword(sasl: PasswordLogin): Promise<LoginSession> {
    const { username, password } = sasl;
    await this.#handshake();
    if (this.#mechanism === "PLAIN")
      await this.#exchange(`\0${username}\0${password}`, "check the user name and the password", password);
    else await this.#scram(sasl);
    return { principal: `User:${username}`, lifetimeMs: this.#lifetimeMs };
  }

  async withToken(sasl: TokenLogin): Promise<LoginSession> {
    const { value, extensions = {} } = await bearerToken(
      this.#env,
      sasl,
      this.#action,
      this.#channel.timeoutMs,
    );
    const { subject, expiresAtMs } = claimsOf(value);
    const expiry =
      expiresAtMs !== null && expiresAtMs <= this.#env.clock.wallMs()
        ? `expired at ${new Date(expiresAtMs).toISOString()}`
        : null;
    const advice =
      expiry === null ? "check the token's issuer, audience and signing key" : `the token ${expiry}`;
    await this.#handshake();
    const pairs = Object.entries(extensions).map(([key, one]) => `${key}=${one}\x01`);
    try {
      const challenge = await this.#exchange(
        `n,,\x01auth=Bearer ${value}\x01${pairs.join("")}\x01`,
        advice,
        value,
      );
      // A challenge is a refusal. The broker explains it after the client has acknowledged it.
      if (challenge !== "") {
        await this.#exchange("\x01", advice, value);
        throw this.#failure(`the broker refused the token; ${advice}`);
      }
    } catch (error) {
      // A broker that cannot load the provider's keys closes the connection, and the token is still good.
      if (!(error instanceof LoginError)) throw error;
      forgetToken(this.#env, sasl);
      if (expiry === null || !isOutage(sasl, "unclear")) throw error;
      // Whatever renews the token cannot reach the provider, and has left the old one in place.
      const problem = `no new token from ${sourceName(sasl)}: the last one ${expiry}`;
      noteFailure(this.#env, sasl, "outage", problem);
      throw new LoginOutage(`${this.#action}: ${problem}`);
    }
    return { principal: subject === null ? null : `User:${subject}`, lifetimeMs: this.#lifetimeMs };
  }

  async withCustom(sasl: CustomLogin): Promise<LoginSession> {
    await this.#handshake();
    const { address, timeoutMs, ended } = this.#channel;
    checkCredentials(this.#env, sasl, address);
    let failure: unknown = null;
    const fail = (error: unknown): never => {
      failure ??= error;
      throw error;
    };
    const send = (message: Uint8Array, secret?: string): Promise<Uint8Array> =>
      this.#exchangeBytes(message, "check the credentials", secret || null).catch(fail);
    try {
      const login = sasl.authenticate({ host: address.host, port: address.port, send });
      await withTimeout(this.#env.clock, timeoutMs, Promise.race([login, ended.then(fail, fail)]), () =>
        fail(new ClientError("CONNECT_FAILED", `${this.#action}: not finished within ${timeoutMs} ms`)),
      );
    } catch (cause) {
      // The function may reword a refusal, but must not turn a lost connection into one.
      if (failure !== null && (failure === cause || !(failure instanceof LoginError))) throw failure;
      const { message } = asError(cause);
      if (failure !== null)
        throw new ClientError("AUTHENTICATION_FAILED", `${this.#action}: ${message}`, { cause });
      // Without a refusal, it has probably failed to get its credentials.
      noteFailure(this.#env, sasl, "unclear", message);
      throw loginFailure(sasl, "unclear", `${this.#action}: ${message}`, { cause });
    }
    if (failure !== null) throw failure;
    return { principal: null, lifetimeMs: this.#lifetimeMs };
  }

  async #handshake(): Promise<void> {
    const body = { mechanism: this.#mechanism };
    const { errorCode, mechanisms } = await this.#channel.send(apis.SaslHandshake, body);
    if (errorCode === ErrorCode.NONE) return;
    const cause = BrokerError.fromCode(errorCode);
    if (errorCode === ErrorCode.UNSUPPORTED_SASL_MECHANISM && mechanisms.length > 0)
      throw this.#failure(`this listener accepts only ${mechanisms.join(", ")}; change the mechanism`, cause);
    throw this.#failure(noLoginsText, cause);
  }

  async #scram(sasl: PasswordLogin): Promise<void> {
    const { hashes, random } = this.#env;
    const keys = new scram.ScramKeys(hashes, this.#mechanism as ScramMechanism);
    const advice = `check the user name and the password, and that one is set for ${this.#mechanism}`;
    const nonce = scram.scramNonce(random);
    const first = scram.formatClientFirst(sasl.username, nonce);
    const serverFirst = await this.#exchange(first.message, advice, null);
    const challenge = scram.parseServerFirst(serverFirst);
    if (challenge === null || !challenge.nonce.startsWith(nonce) || challenge.nonce === nonce)
      throw this.#failure("the server's challenge is malformed or belongs to another login");
    const { salt, iterations } = challenge;
    if (iterations < scram.scramIterations.min || iterations > iterationsMax) {
      const range = `${scram.scramIterations.min} to ${iterationsMax}`;
      throw this.#failure(`the server asks for ${iterations} iterations, but only ${range} are accepted`);
    }
    const salted = await this.#saltPassword(keys, sasl, challenge);
    const clientFinalWithoutProof = scram.formatClientFinalWithoutProof(challenge.nonce);
    const transcript = { clientFirstBare: first.bare, serverFirst, clientFinalWithoutProof };
    const final = scram.formatClientFinal(clientFinalWithoutProof, keys.clientProof(salted, transcript));
    const serverFinal = await this.#exchange(final, advice, null);
    if (serverFinal.startsWith("e=")) throw this.#failure(`the broker refused the login; ${advice}`);
    const signature = scram.parseServerFinal(serverFinal);
    const expected = keys.serverSignature(keys.credential(salted, salt, iterations).serverKey, transcript);
    if (signature === null || !hashes.areEqual(signature, expected))
      throw this.#failure(
        "the server could not prove that it knows the user, so it may not be the real broker",
      );
  }

  async #saltPassword(keys: scram.ScramKeys, sasl: PasswordLogin, { salt, iterations }: scram.ServerFirst) {
    const input = [this.#mechanism, iterations, Buffer.from(salt).toString("hex"), sasl.password].join();
    let entry = saltedPasswords.get(this.#env, sasl);
    if (entry?.input !== input) {
      entry = { input, salted: keys.saltPassword(sasl.password, salt, iterations) };
      saltedPasswords.set(this.#env, sasl, entry);
    }
    try {
      return await entry.salted;
    } catch (error) {
      saltedPasswords.delete(this.#env, sasl);
      throw new ClientError("CONNECT_FAILED", `${this.#action}: ${asError(error).message}`);
    }
  }

  async #exchange(message: string, advice: string, secret: string | null): Promise<string> {
    return Buffer.from(await this.#exchangeBytes(Buffer.from(message), advice, secret)).toString();
  }

  /** `secret` is part of the message. It is removed from the broker's explanation, which might echo it. */
  async #exchangeBytes(authBytes: Uint8Array, advice: string, secret: string | null): Promise<Uint8Array> {
    const response = await this.#channel.send(apis.SaslAuthenticate, { authBytes });
    if (response.errorCode === ErrorCode.NONE) {
      this.#lifetimeMs = Number(response.sessionLifetimeMs);
      return response.authBytes;
    }
    const { name, retriable } = errorInfo(response.errorCode);
    const given = response.errorMessage || name;
    const reason = secret !== null && given.includes(secret) ? name : given;
    if (throttlingText.test(given))
      throw new ThrottledLoginError(
        "CONNECT_FAILED",
        `${this.#action}: the broker throttles logins (${reason})`,
      );
    if (retriable) throw new ClientError("CONNECT_FAILED", `${this.#action}: ${reason}`);
    const cause = BrokerError.fromCode(response.errorCode, reason);
    throw this.#failure(`the broker refused the login (${reason}); ${advice}`, cause);
  }

  #failure(problem: string, cause?: BrokerError): ClientError {
    return new LoginError(this.#action, this.#mechanism, problem, cause);
  }
}

export const noLoginsText = "this listener has no SASL logins; connect without one, or use another port";
