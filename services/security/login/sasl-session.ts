// shell: the login of one connection on a SASL listener.
//
//   greeting -- SaslHandshake --> exchanging -- accepted --> ready -- SaslHandshake --> exchanging ...
//
// Only "ready" lets requests through, apart from ApiVersions in "greeting". Whatever else goes wrong ends in
// "closed". The connection starts no frame before the previous response, so one step runs at a time.
import type { Clock, Timer } from "../../../base/ports/clock.ts";
import { sleep } from "../../../base/with-timeout.ts";
import { ErrorCode } from "../../../proto/errors.ts";
import { apis } from "../../../proto/kafka/apis.ts";
import { apiKeyOf, type RequestHead } from "../../../proto/kafka/frames.ts";
import { anonymousPrincipal } from "../../../proto/security/acl.ts";
import type { LoginResponse, Session, SessionOwner } from "../../kafka/session.ts";
import type { PendingLogin } from "./login-bounds.ts";
import {
  bareToken,
  errorResponse,
  handshakeResponse,
  type LoginFrame,
  readLoginFrame,
  tokenResponse,
} from "./login-frames.ts";
import type { Accepted, Exchange, Mechanism, Refused } from "./mechanism.ts";

export interface OfferedMechanism {
  readonly start: Mechanism;
  /** connections.max.reauth.ms; 0: no limit. */
  readonly lifetimeMs: number;
}

/** What the sessions of one listener share. */
export interface SaslListener {
  readonly clock: Clock;
  readonly mechanisms: ReadonlyMap<string, OfferedMechanism>;
  readonly frameBytesMax: number;
  readonly timeoutMs: number;
}

/** Where a session reports what happens to it. */
export interface SessionEvents {
  accepted(login: { principal: string; mechanism: string }): void;
  /** Returns how long the refusal must wait. */
  refused(failure: { user: string | null; mechanism: string; reason: string }): number;
  /** The connection is closed without a verdict on its credentials. */
  dropped(cause: "timeout" | "undecided" | "expired" | "deleted" | "overload", reason: string): void;
  closed(): void;
}

interface Exchanging {
  readonly kind: "exchanging";
  readonly mechanism: string;
  readonly exchange: Exchange;
  /** Tokens travel without a request around them. */
  readonly isBare: boolean;
  /** The login has failed, and the client's next message gets this error. */
  readonly refusal: string | null;
}

type State = Exchanging | { readonly kind: "greeting" | "ready" | "closed" };

/** A client asks again, in an older version, if the broker does not know its first. */
const apiVersionsMax = 2;
const reauthenticationIntervalMs = 1_000;
const silentClose: LoginResponse = { response: [], closes: true };

export class SaslSession implements Session {
  principal = anonymousPrincipal;
  readonly #listener: SaslListener;
  readonly #owner: SessionOwner;
  readonly #events: SessionEvents;
  readonly #pending: PendingLogin;
  #state: State = { kind: "greeting" };
  #login: { readonly mechanism: string; readonly exists: Accepted["exists"] } | null = null;
  #apiVersions = 0;
  #endsAtMs: number | null = null;
  #reauthenticatedMs = Number.NEGATIVE_INFINITY;
  #deadline: Timer;
  #step: Promise<void> = Promise.resolve();

  /** `leftMs`: what the TLS handshake has left of the time to log in. */
  constructor(
    listener: SaslListener,
    connection: { owner: SessionOwner; events: SessionEvents; pending: PendingLogin; leftMs: number },
  ) {
    this.#listener = listener;
    this.#owner = connection.owner;
    this.#events = connection.events;
    this.#pending = connection.pending;
    this.#deadline = this.#closeAfter(connection.leftMs);
  }

  get loginFrameBytesMax(): number | null {
    return this.#login === null ? this.#listener.frameBytesMax : null;
  }

  mayReceive(bytes: number): boolean {
    if (this.#pending.mayReceive(bytes)) return true;
    this.#events.dropped("overload", "too many connections have sent large requests before their login");
    return false;
  }

  intercept(frame: Uint8Array): Promise<LoginResponse> | null {
    const state = this.#state;
    const apiKey = apiKeyOf(frame);
    if (state.kind === "ready") {
      if (this.#endsAtMs === null) return null;
      const nowMs = this.#listener.clock.monotonicMs();
      if (
        apiKey === apis.SaslHandshake.key &&
        nowMs - this.#reauthenticatedMs >= reauthenticationIntervalMs
      ) {
        this.#reauthenticatedMs = nowMs;
        this.#deadline = this.#closeAfter(this.#listener.timeoutMs);
      } else if (nowMs < this.#endsAtMs) {
        return null;
      } else {
        this.#events.dropped("expired", "the session has expired, and the client did not log in again");
        this.#state = { kind: "closed" };
      }
    } else if (state.kind === "greeting" && apiKey === apis.ApiVersions.key) {
      if (++this.#apiVersions <= apiVersionsMax) return null;
    }
    const step = this.#handleFrame(frame).catch((error: unknown) => {
      this.#events.dropped("undecided", `the login failed unexpectedly: ${(error as Error).name}`);
      return this.#end(silentClose);
    });
    // Without the response, whose bytes would keep a shared buffer alive as long as the connection.
    this.#step = step.then(() => {});
    return step;
  }

  /** Closes the connection if its user is no longer in the cluster's metadata. */
  usersChanged(): void {
    if (this.#state.kind === "closed" || this.#login?.exists?.() !== false) return;
    this.#events.dropped("deleted", `${this.principal} was deleted`);
    this.#state = { kind: "closed" };
    this.#owner.drain();
  }

  close(): void {
    this.#state = { kind: "closed" };
    this.#deadline.cancel();
    this.#events.closed();
    // Hanging up does not cut the delay of a failed login short.
    void this.#step.then(() => this.#pending.release());
  }

  #closeAfter(delayMs: number): Timer {
    const { clock, timeoutMs } = this.#listener;
    return clock.after(Math.max(0, delayMs), () => {
      if (this.#state.kind !== "closed")
        this.#events.dropped("timeout", `no login within ${timeoutMs} ms (ottla.login.timeout.ms)`);
      this.#state = { kind: "closed" };
      this.#owner.destroy();
    });
  }

  async #handleFrame(bytes: Uint8Array): Promise<LoginResponse> {
    const state = this.#state;
    if (state.kind === "closed") return silentClose;
    const frame = state.kind === "exchanging" && state.isBare ? bareToken(bytes) : readLoginFrame(bytes);
    if (state.kind !== "exchanging") return this.#greet(frame);
    if (frame.kind === "token") return this.#exchange(state, frame);
    const name = frame.kind === "other" ? frame.name : "SaslHandshake";
    const reason = `the client sent ${name} during its login`;
    const response = errorResponse(frame.head, ErrorCode.ILLEGAL_SASL_STATE, "the login is not complete");
    if (state.refusal !== null) return this.#end({ response, closes: true });
    return this.#refuseFrame(state.mechanism, reason, response);
  }

  async #greet(frame: LoginFrame): Promise<LoginResponse> {
    const { mechanisms } = this.#listener;
    const names = [...mechanisms.keys()];
    if (frame.kind !== "handshake") {
      const name = frame.kind === "other" ? frame.name : "SaslAuthenticate";
      const remedy = `configure it for SASL with ${names.join(" or ")}`;
      return this.#refuseFrame("none", `the client sent ${name} without logging in; ${remedy}`, []);
    }
    const { head, mechanism } = frame;
    const offered = mechanisms.get(mechanism);
    if (offered === undefined) {
      const requested = /^[A-Z0-9_-]{1,20}$/i.test(mechanism) ? mechanism : "another mechanism";
      const reason = `the client asked for ${requested}; sasl.enabled.mechanisms has ${names.join(", ")}`;
      const response = handshakeResponse(head, ErrorCode.UNSUPPORTED_SASL_MECHANISM, names);
      return this.#refuseFrame("none", reason, response);
    }
    const isBare = head.apiVersion === 0;
    this.#state = { kind: "exchanging", mechanism, exchange: offered.start(), isBare, refusal: null };
    return { response: handshakeResponse(head, ErrorCode.NONE, names), closes: false };
  }

  async #exchange(
    state: Exchanging,
    { head, message }: LoginFrame & { kind: "token" },
  ): Promise<LoginResponse> {
    if (state.refusal !== null) return this.#end(refusalOf(head, state.refusal));
    const refuse = (text: string, user: string | null = null): Promise<LoginResponse> =>
      this.#refuse(state, head, { kind: "refused", user, message: text });
    const before = this.#login?.mechanism ?? state.mechanism;
    if (before !== state.mechanism) return refuse(`this connection must log in with ${before} again`);
    if (message === null) return refuse("the message is not UTF-8");
    const step = await state.exchange(message);
    if (step.kind === "refused") return this.#refuse(state, head, step);
    if (this.#state !== state) return silentClose;
    if (step.kind === "challenge") return { response: tokenResponse(head, step.bytes), closes: false };
    if (step.kind === "undecided") {
      this.#events.dropped("undecided", step.reason);
      return this.#end(silentClose);
    }
    if (this.#login !== null && this.principal !== `User:${step.user}`)
      return refuse(
        `this connection belongs to ${this.principal}; open a new one for another user`,
        step.user,
      );
    if (step.exists?.() === false) return this.#end(silentClose);
    return this.#accept(state.mechanism, head, step);
  }

  #accept(mechanism: string, head: RequestHead | null, step: Accepted): LoginResponse {
    const { clock, mechanisms } = this.#listener;
    const limitMs = mechanisms.get(mechanism)!.lifetimeMs || Number.POSITIVE_INFINITY;
    const leftMs = Math.min(limitMs, (step.expiresAtMs ?? Number.POSITIVE_INFINITY) - clock.wallMs());
    // 0 means unlimited, so a token that is valid only because of the allowed clock skew gets 1 ms.
    const lifetimeMs = Number.isFinite(leftMs) ? Math.max(1, Math.floor(Math.min(leftMs, 2 ** 42))) : 0;
    this.#endsAtMs = lifetimeMs === 0 ? null : clock.monotonicMs() + lifetimeMs;
    this.principal = `User:${step.user}`;
    this.#login = { mechanism, exists: step.exists };
    this.#state = { kind: "ready" };
    this.#deadline.cancel();
    this.#pending.release();
    this.#events.accepted({ principal: this.principal, mechanism });
    return { response: tokenResponse(head, step.bytes, lifetimeMs), closes: false };
  }

  async #refuse(state: Exchanging, head: RequestHead | null, step: Refused): Promise<LoginResponse> {
    const { user, message, reason = message, challenge } = step;
    await sleep(this.#listener.clock, this.#events.refused({ user, mechanism: state.mechanism, reason }));
    // A user who was just created through another broker gets to try again.
    if (this.#state !== state || step.isOutdated?.() === true) return this.#end(silentClose);
    if (challenge === undefined) return this.#end(refusalOf(head, message));
    this.#state = { ...state, refusal: message };
    return { response: tokenResponse(head, challenge), closes: false };
  }

  /** Refuses a frame that does not belong at this point of a login. */
  async #refuseFrame(mechanism: string, reason: string, response: Uint8Array[]): Promise<LoginResponse> {
    this.#state = { kind: "closed" };
    await sleep(this.#listener.clock, this.#events.refused({ user: null, mechanism, reason }));
    return { response, closes: true };
  }

  #end(response: LoginResponse): LoginResponse {
    this.#state = { kind: "closed" };
    return response;
  }
}

function refusalOf(head: RequestHead | null, message: string): LoginResponse {
  const text = `Authentication failed: ${message}`;
  return { response: errorResponse(head, ErrorCode.SASL_AUTHENTICATION_FAILED, text), closes: true };
}
