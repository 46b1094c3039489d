// shell: tells an outage of whatever supplies a login's credentials from a refusal, and spaces the attempts.
// An outage is retried like a broker that is down, for as long as it lasts. A failure that could be either is
// taken for a mistake until the login has worked once, and for an outage from then on.
import { Backoff } from "../../base/backoff.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import { ClientError, type ClientErrorDetails, SuspectedRefusal } from "../errors.ts";
import { OptionCache } from "./option-cache.ts";

/** The client cannot get its credentials at the moment. Nobody has refused them. */
export class LoginOutage extends ClientError {
  override readonly help: string = "Check the identity provider, or the source of tokens that is named.";

  constructor(message: string, details?: ClientErrorDetails) {
    super("CONNECT_FAILED", message, details);
  }
}

export type FailureKind = "outage" | "unclear" | "refusal";

interface Pause {
  readonly backoff: Backoff;
  readonly kind: FailureKind;
  readonly problem: string;
  /** Monotonic. */
  readonly untilMs: number;
}

const backoffOptions = { baseMs: 250, maxMs: 10_000 };
/** By the option `sasl`, across clients: Streams and Connect create new ones while they run. */
const proven = new WeakSet<object>();
const pauses = new OptionCache<Pause>();

/** Notes that this `sasl` option has worked. */
export function trustLogin(sasl: object): void {
  proven.add(sasl);
}

/** After a login, the backoff starts from scratch. One during a pause has only used an earlier token. */
export function endPause(env: ClientEnv, sasl: object): void {
  if (currentPause(env, sasl) === null) pauses.delete(env, sasl);
}

export function isOutage(sasl: object, kind: FailureKind): boolean {
  return kind === "outage" || (kind === "unclear" && proven.has(sasl));
}

/** Starts a pause, unless the error goes straight to the program, which may correct the mistake. */
export function noteFailure(env: ClientEnv, sasl: object, kind: FailureKind, problem: string): void {
  // Connections that failed together count once.
  if (currentPause(env, sasl) !== null || (kind !== "outage" && !proven.has(sasl))) return;
  const last = pauses.get(env, sasl);
  // The pool warns of a refusal. A health check would be late, or not notice while an earlier token is valid.
  if (last === undefined && kind !== "refusal" && proven.has(sasl))
    env.log.warn({}, `cannot get new credentials: ${problem}; retrying`);
  const backoff = last?.backoff ?? new Backoff(backoffOptions, env.random);
  pauses.set(env, sasl, { backoff, kind, problem, untilMs: env.clock.monotonicMs() + backoff.nextMs() });
}

/** The last failure, for as long as the source should not be asked again. */
export function currentPause(env: ClientEnv, sasl: object): Pick<Pause, "kind" | "problem"> | null {
  const pause = pauses.get(env, sasl);
  return pause !== undefined && env.clock.monotonicMs() < pause.untilMs ? pause : null;
}

export function loginFailure(
  sasl: object,
  kind: FailureKind,
  message: string,
  details?: ClientErrorDetails,
): ClientError {
  if (isOutage(sasl, kind)) return new LoginOutage(message, details);
  return new SuspectedRefusal("AUTHENTICATION_FAILED", message, details);
}

/** The outage that an error is or was caused by, at any of the brokers that were tried; otherwise null. */
export function loginOutageIn(error: unknown, depth = 0): LoginOutage | null {
  if (error instanceof LoginOutage) return error;
  // Causes can form a cycle.
  if (!(error instanceof Error) || depth > 10) return null;
  const causes: unknown[] = error instanceof AggregateError ? error.errors : [error.cause];
  return causes.map((cause) => loginOutageIn(cause, depth + 1)).find((one) => one !== null) ?? null;
}
