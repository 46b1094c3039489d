// shell: gets the token for an OAUTHBEARER login, from the program's provider, from a file, or from an
// OAuth token endpoint (RFC 6749, section 4.4).
import type { ClientEnv } from "../../base/ports/env.ts";
import type { TokenSources } from "../../base/ports/http.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { asError } from "../errors.ts";
import {
  areValidExtensions,
  type OAuthBearerToken,
  type TokenEndpointLogin,
  type TokenFileLogin,
  type TokenProviderLogin,
} from "../options/security-options.ts";
import { currentPause, type FailureKind, isOutage, loginFailure, noteFailure } from "./login-outage.ts";
import { OptionCache } from "./option-cache.ts";

export type TokenLogin = TokenProviderLogin | TokenEndpointLogin | TokenFileLogin;

interface FetchedToken {
  readonly value: Promise<string>;
  /** Monotonic. */
  renewAtMs: number;
}

/**
 * A token is reused for this fraction of its lifetime. Connections reauthenticate later than that, so they
 * get a new token.
 */
const reusedShare = 0.8;
/** For a token whose lifetime is unknown. */
const defaultLifetimeMs = 60_000;
/** A token with less time left could expire on its way to the broker. */
const expiryMarginMs = 5_000;
const fetched = new OptionCache<FetchedToken>();
/** The endpoint's last token, which bridges an outage until it expires. */
const spares = new OptionCache<{ readonly value: string; readonly untilMs: number }>();

class SourceError extends Error {
  readonly kind: FailureKind;

  constructor(kind: FailureKind, message: string) {
    super(message);
    this.kind = kind;
  }
}

/** Rejects with LoginOutage or ClientError AUTHENTICATION_FAILED, whose message starts with `action`. */
export async function bearerToken(
  env: ClientEnv,
  sasl: TokenLogin,
  action: string,
  timeoutMs: number,
): Promise<OAuthBearerToken> {
  let failure = currentPause(env, sasl);
  if (failure === null) {
    try {
      return checked(
        await withTimeout(env.clock, timeoutMs, fromSource(env, sasl, timeoutMs), () => {
          throw new SourceError("outage", `no answer within ${timeoutMs} ms`);
        }),
      );
    } catch (error) {
      const kind = error instanceof SourceError ? error.kind : "unclear";
      failure = { kind, problem: `no token from ${sourceName(sasl)}: ${asError(error).message}` };
      noteFailure(env, sasl, kind, failure.problem);
    }
  }
  const spare = isOutage(sasl, failure.kind) ? spareToken(env, sasl) : null;
  // No `cause`: the errors of HTTP libraries carry the request, and with it the client secret.
  if (spare === null) throw loginFailure(sasl, failure.kind, `${action}: ${failure.problem}`);
  return { value: spare, extensions: (sasl as TokenEndpointLogin).extensions };
}

function checked(token: OAuthBearerToken): OAuthBearerToken {
  if (typeof token?.value !== "string" || !/^[!-~]+$/.test(token.value))
    throw new Error(
      'the token is missing, or has spaces or a "Bearer" prefix; a provider returns { value: token }',
    );
  if (token.extensions !== undefined && !areValidExtensions(token.extensions))
    throw new Error("extensions should have letters as keys and ASCII text as values");
  return token;
}

/** Null unless the endpoint's last token is still valid. */
export function spareToken(env: ClientEnv, sasl: object): string | null {
  const spare = spares.get(env, sasl);
  return spare !== undefined && env.clock.monotonicMs() < spare.untilMs ? spare.value : null;
}

/** Makes the next login fetch a new token. */
export function forgetToken(env: ClientEnv, sasl: TokenLogin): void {
  fetched.delete(env, sasl);
  spares.delete(env, sasl);
}

/** For messages. It has neither a file's path nor a URL's, in case a secret was put there. */
export function sourceName(sasl: TokenLogin): string {
  const { oauthBearerProvider, tokenFile } = sasl as Partial<TokenProviderLogin & TokenFileLogin>;
  if (oauthBearerProvider) return "oauthBearerProvider";
  if (tokenFile !== undefined) return "the token file";
  return `the token endpoint at ${new URL((sasl as TokenEndpointLogin).tokenEndpoint).origin}`;
}

/** What a JWT says about itself, unverified. Null for what is missing, as in any other kind of token. */
export function claimsOf(token: string): { subject: string | null; expiresAtMs: number | null } {
  const { sub, exp } = jsonObject(Buffer.from(token.split(".")[1] ?? "", "base64url").toString());
  return {
    subject: typeof sub === "string" ? sub : null,
    expiresAtMs: typeof exp === "number" && Math.abs(exp) < 1e12 ? exp * 1_000 : null,
  };
}

async function fromSource(env: ClientEnv, sasl: TokenLogin, timeoutMs: number): Promise<OAuthBearerToken> {
  const { oauthBearerProvider, tokenFile } = sasl as Partial<TokenProviderLogin & TokenFileLogin>;
  if (oauthBearerProvider) return await oauthBearerProvider();
  if (tokenFile === undefined) return await fromEndpoint(env, sasl as TokenEndpointLogin, timeoutMs);
  const value = (await tokenSources(env).readFile(tokenFile)).trim();
  return { value, extensions: (sasl as TokenFileLogin).extensions };
}

function tokenSources({ tokens }: ClientEnv): TokenSources {
  if (tokens === undefined) throw new Error("this environment has no HTTP and no files");
  return tokens;
}

async function fromEndpoint(
  env: ClientEnv,
  sasl: TokenEndpointLogin,
  timeoutMs: number,
): Promise<OAuthBearerToken> {
  const nowMs = env.clock.monotonicMs();
  let token = fetched.get(env, sasl);
  if (token === undefined || nowMs >= token.renewAtMs) {
    const next: FetchedToken = {
      renewAtMs: nowMs + timeoutMs,
      value: requestToken(env, sasl, timeoutMs).then(
        ({ value, lifetimeMs }) => {
          next.renewAtMs = nowMs + lifetimeMs * reusedShare;
          spares.set(env, sasl, { value, untilMs: nowMs + lifetimeMs - expiryMarginMs });
          return value;
        },
        (error: unknown) => {
          next.renewAtMs = nowMs;
          throw error;
        },
      ),
    };
    token = next;
    fetched.set(env, sasl, token);
  }
  return { value: await token.value, extensions: sasl.extensions };
}

async function requestToken(env: ClientEnv, sasl: TokenEndpointLogin, timeoutMs: number) {
  const pair = `${encodeURIComponent(sasl.clientId)}:${encodeURIComponent(sasl.clientSecret)}`;
  const posted = tokenSources(env).postForm({
    url: sasl.tokenEndpoint,
    authorization: `Basic ${Buffer.from(pair).toString("base64")}`,
    form: { grant_type: "client_credentials", ...(sasl.scope === undefined ? {} : { scope: sasl.scope }) },
    timeoutMs,
  });
  const { status, body } = await posted.catch((error: unknown) => {
    const isTls = /CERT|TLS|SSL|SIGNATURE/.test(String(Reflect.get(asError(error), "code")));
    throw new SourceError(isTls ? "unclear" : "outage", asError(error).message);
  });
  if (status !== 200) throw statusError(status, body);
  const { access_token: value, expires_in: seconds } = jsonObject(body);
  if (typeof value !== "string") throw new Error("its response has no access_token; check the URL");
  const { expiresAtMs } = claimsOf(value);
  const claimedMs = expiresAtMs === null ? defaultLifetimeMs : expiresAtMs - env.clock.wallMs();
  return { value, lifetimeMs: Number(seconds) > 0 ? Number(seconds) * 1_000 : claimedMs };
}

/** Only the standard code is shown, because the description may echo the request. */
function statusError(status: number, body: string): SourceError {
  const { error } = jsonObject(body);
  const hasCode =
    typeof error === "string" && /^(invalid|unauthorized|unsupported|access)_[a-z_]+$/.test(error);
  const text = `HTTP status ${status}${hasCode ? ` (${error})` : ""}`;
  const isBusy = error === "temporarily_unavailable" || error === "server_error";
  if (status >= 500 || status === 408 || status === 429 || isBusy) return new SourceError("outage", text);
  // A page is the answer of a proxy, and not the provider's.
  const isRefused = status === 400 || status === 401 ? !/^\s*</.test(body) : status === 403 && hasCode;
  if (isRefused) return new SourceError("refusal", `${text}; check the client id, the secret and the scope`);
  return new SourceError("unclear", `${text}; check the URL`);
}

/** Empty for anything else. */
function jsonObject(text: string): Record<string, unknown> {
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}
