// adapter: access tokens from OAuth 2's client credentials grant (RFC 6749, section 4.4).
import { basicAuthorization, failureText, send, shownUrl } from "./request.ts";

const renewEarlyMs = 30_000;

export interface OauthSettings {
  readonly url: URL;
  readonly id: string;
  readonly secret: string;
  readonly scope: string | null;
  /** Where the client's credentials go: in the Authorization header, or in the form. */
  readonly mode: "header" | "url";
  /** The field of the response that holds the token. */
  readonly tokenField: string;
  readonly timeoutMs: number;
}

interface Token {
  readonly header: string;
  readonly renewAtMs: number;
}

export class OauthTokens {
  readonly #settings: OauthSettings;
  readonly #signal: AbortSignal;
  #token: Token | null = null;
  #fetching: Promise<Token> | null = null;

  constructor(settings: OauthSettings, signal: AbortSignal) {
    this.#settings = settings;
    this.#signal = signal;
  }

  /** The Authorization header. Concurrent requests share one request for a token. */
  async header(): Promise<string> {
    if (this.#token === null || this.#token.renewAtMs <= Date.now()) {
      this.#fetching ??= this.#fetch().finally(() => {
        this.#fetching = null;
      });
      this.#token = await this.#fetching;
    }
    return this.#token.header;
  }

  /** The server has refused this header. */
  discard(header: string): void {
    if (this.#token?.header === header) this.#token = null;
  }

  async #fetch(): Promise<Token> {
    const { url, id, secret, scope, mode, tokenField, timeoutMs } = this.#settings;
    const form = new URLSearchParams({ grant_type: "client_credentials" });
    const headers = new Headers({ "content-type": "application/x-www-form-urlencoded" });
    if (scope !== null) form.set("scope", scope);
    if (mode === "header") {
      headers.set("authorization", basicAuthorization(encodeURIComponent(id), encodeURIComponent(secret)));
    } else {
      form.set("client_id", id);
      form.set("client_secret", secret);
    }
    const request = { url, method: "POST", headers, body: form.toString(), hasSecretBody: mode === "url" };
    const response = await send({ ...request, signal: this.#signal, timeoutMs });
    if (!response.isOk) throw new Error(`could not get a token: ${failureText(response)}`);
    const fields = fieldsOf(response.body);
    const token = fields[tokenField];
    if (typeof token !== "string" || !/^[\x20-\x7e]+$/.test(token)) {
      throw new Error(`the response of ${shownUrl(url)} has no token in the JSON field ${tokenField}`);
    }
    const lifeMs = (Number(fields.expires_in) || 300) * 1_000;
    return { header: `Bearer ${token}`, renewAtMs: Date.now() + Math.max(lifeMs / 2, lifeMs - renewEarlyMs) };
  }
}

/** Empty unless it is JSON. The parser's message would quote the body, which may hold a token. */
function fieldsOf(body: Buffer): Readonly<Record<string, unknown>> {
  try {
    return JSON.parse(body.toString("utf8")) ?? {};
  } catch {
    return {};
  }
}
