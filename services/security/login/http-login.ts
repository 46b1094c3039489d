// shell: logs in the sender of an HTTP request as a Kafka listener would. Basic credentials are checked like
// those of PLAIN, a bearer token like that of OAUTHBEARER, and without SASL the certificate is the login.
import type { GuessGate } from "../../../base/guess-gate.ts";
import type { Clock } from "../../../base/ports/clock.ts";
import { sleep } from "../../../base/with-timeout.ts";
import { anonymousPrincipal } from "../../../proto/security/acl.ts";
import type { ListenerTls } from "../../config/listener-tls.ts";
import type { PendingLogin } from "./login-bounds.ts";
import type { Mechanism, Step } from "./mechanism.ts";

export interface HttpLoginDeps {
  readonly clock: Clock;
  readonly tls: ListenerTls | null;
  readonly password: Mechanism | null;
  readonly token: Mechanism | null;
  /** True if the listener has SASL. */
  readonly needsLogin: boolean;
  readonly guesses: GuessGate;
  admit(host: string): PendingLogin | null;
  accepted(host: string, login: { principal: string; mechanism: string }): void;
  /** Returns how long the response has to wait. */
  failed(host: string, failure: { user: string | null; mechanism: string; reason: string }): number;
}

interface HttpSender {
  readonly host: string;
  readonly authorization: string | undefined;
  readonly certificateSubject: string | null;
}

export type HttpLogin =
  | { readonly kind: "accepted"; readonly principal: string }
  /** `challenges` is the value of WWW-Authenticate. */
  | { readonly kind: "refused"; readonly message: string; readonly challenges: string }
  | { readonly kind: "undecided"; readonly reason: string };

export async function logInHttp(deps: HttpLoginDeps, sender: HttpSender): Promise<HttpLogin> {
  const { host, certificateSubject: subject } = sender;
  const accept = (principal: string, mechanism: string): HttpLogin => {
    deps.accepted(host, { principal, mechanism });
    return { kind: "accepted", principal };
  };
  if (!deps.needsLogin) {
    if (subject === null) return accept(anonymousPrincipal, deps.tls === null ? "PLAINTEXT" : "SSL");
    const user = deps.tls!.userOf(subject);
    return user === null ? refusal(deps, "no rule maps this certificate") : accept(`User:${user}`, "SSL");
  }
  const attempt = attemptOf(deps, host, sender.authorization ?? "");
  if (attempt === null) {
    const kinds = [deps.password && "a user name and password", deps.token && "a bearer token"];
    return refusal(deps, `a login is required: send ${kinds.filter(Boolean).join(" or ")}`);
  }
  const pending = deps.admit(host);
  if (pending === null) return { kind: "undecided", reason: "too many clients are logging in" };
  try {
    const { mechanism } = attempt;
    const step = await attempt.check();
    if (step.kind === "accepted") return accept(`User:${step.user}`, mechanism);
    if (step.kind === "undecided") return step;
    if (step.kind === "challenge") return refusal(deps, "the login is incomplete");
    const reason = step.reason ?? step.message;
    await sleep(deps.clock, deps.failed(host, { user: step.user, mechanism, reason }));
    // Clients take a refusal as final, and this broker may have learnt of the user meanwhile.
    if (step.isOutdated?.()) return { kind: "undecided", reason: "the user has just been changed" };
    return refusal(deps, step.message);
  } finally {
    pending.release();
  }
}

function attemptOf(
  { password, token, guesses }: HttpLoginDeps,
  address: string,
  authorization: string,
): { readonly mechanism: string; check(): Promise<Step> } | null {
  const [, scheme = "", value = ""] = /^(\w+) +([!-~]+)$/.exec(authorization) ?? [];
  if (scheme.toLowerCase() === "bearer" && token !== null)
    return { mechanism: "OAUTHBEARER", check: () => token()(`n,,\x01auth=Bearer ${value}\x01\x01`) };
  if (scheme.toLowerCase() !== "basic" || password === null) return null;
  const text = Buffer.from(value, "base64").toString();
  // PLAIN refuses a message that does not have exactly three parts.
  const message = text.includes("\0") ? "" : `\0${text.replace(":", "\0")}`;
  const isRight = ({ kind }: Step): boolean | null => (kind === "undecided" ? null : kind === "accepted");
  const check = async (): Promise<Step> => {
    const step = await guesses.check({ address, secret: message }, () => password()(message), isRight);
    return step === "busy"
      ? { kind: "undecided", reason: "too many logins from this address are waiting" }
      : step;
  };
  return { mechanism: "PLAIN", check };
}

function refusal({ password, token }: HttpLoginDeps, message: string): HttpLogin {
  const challenges = [password && 'Basic realm="ottla", charset="UTF-8"', token && 'Bearer realm="ottla"'];
  return { kind: "refused", message, challenges: challenges.filter(Boolean).join(", ") };
}
