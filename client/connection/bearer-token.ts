// shell: gets the token for an OAUTHBEARER login, from the program's provider, from a file, or from an
// OAuth token endpoint (RFC 6749, section 4.4).
import type { ClientEnv } from "../../base/ports/env.ts";
import type { TokenSources } from "../../base/ports/http.ts";
import { withTimeout } from "../../base/with-timeout.ts";
import { asError, SuspectedRefusal } from "../errors.ts";
import {
  areValidExtensions,
  type OAuthBearerToken,
  type TokenEndpointLogin,
  type TokenFileLogin,
  type TokenProviderLogin,
} from "../options/security-options.ts";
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
const fetched = new OptionCache<FetchedToken>();

/** Rejects with ClientError AUTHENTICATION_FAILED, whose message starts with `action`. */
export async function bearerToken(
  env: ClientEnv,
  sasl: TokenLogin,
  action: string,
  timeoutMs: number,
): Promise<OAuthBearerToken> {
  const { name: source, get } = sourceOf(env, sasl, timeoutMs);
  try {
    const token = await withTimeout(env.clock, timeoutMs, get(), () => {
      throw new Error(`no answer within ${timeoutMs} ms`);
    });
    if (typeof token?.value !== "string" || !/^[!-~]+$/.test(token.value))
      throw new Error(
        'the token is missing, or has spaces or a "Bearer" prefix; a provider returns { value: token }',
      );
    if (token.extensions !== undefined && !areValidExtensions(token.extensions))
      throw new Error("extensions should have letters as keys and ASCII text as values");
    return token;
  } catch (error) {
    // No `cause`: the errors of HTTP libraries carry the request, and with it the client secret.
    throw new SuspectedRefusal(
      "AUTHENTICATION_FAILED",
      `${action}: no token from ${source}: ${asError(error).message}`,
    );
  }
}

/** Makes the next login fetch a new token. */
export function forgetToken(env: ClientEnv, sasl: TokenLogin): void {
  fetched.delete(env, sasl);
}

/** What a JWT says about itself, unverified. Null for what is missing, as in any other kind of token. */
export function claimsOf(token: string): { subject: string | null; expiresAtMs: number | null } {
  const { sub, exp } = jsonObject(Buffer.from(token.split(".")[1] ?? "", "base64url").toString());
  return {
    subject: typeof sub === "string" ? sub : null,
    expiresAtMs: typeof exp === "number" && Math.abs(exp) < 1e12 ? exp * 1_000 : null,
  };
}

function sourceOf(env: ClientEnv, sasl: TokenLogin, timeoutMs: number) {
  const { oauthBearerProvider, tokenFile } = sasl as Partial<TokenProviderLogin & TokenFileLogin>;
  if (oauthBearerProvider)
    return { name: "oauthBearerProvider", get: async () => await oauthBearerProvider() };
  if (tokenFile === undefined)
    return {
      name: "the token endpoint",
      get: () => fromEndpoint(env, sasl as TokenEndpointLogin, timeoutMs),
    };
  const get = async (): Promise<OAuthBearerToken> => ({
    value: (await tokenSources(env).readFile(tokenFile)).trim(),
    extensions: (sasl as TokenFileLogin).extensions,
  });
  return { name: "the token file", get };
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
  const { status, body } = await tokenSources(env).postForm({
    url: sasl.tokenEndpoint,
    authorization: `Basic ${Buffer.from(pair).toString("base64")}`,
    form: { grant_type: "client_credentials", ...(sasl.scope === undefined ? {} : { scope: sasl.scope }) },
    timeoutMs,
  });
  const { access_token: value, expires_in: seconds, error } = jsonObject(body);
  if (status !== 200) {
    // Only the standard code is shown, because the description may echo the request.
    const code =
      typeof error === "string" && /^(invalid|unauthorized|unsupported|access)_[a-z_]+$/.test(error);
    const advice = status === 400 || status === 401 ? "the client id, the secret and the scope" : "the URL";
    throw new Error(`HTTP status ${status}${code ? ` (${error})` : ""}; check ${advice}`);
  }
  if (typeof value !== "string") throw new Error("its response has no access_token; check the URL");
  const { expiresAtMs } = claimsOf(value);
  const claimedMs = expiresAtMs === null ? defaultLifetimeMs : expiresAtMs - env.clock.wallMs();
  return { value, lifetimeMs: Number(seconds) > 0 ? Number(seconds) * 1_000 : claimedMs };
}

/** Empty for anything else. */
function jsonObject(text: string): Record<string, unknown> {
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}
