// Access tokens from OAuth 2's client credentials grant (RFC 6749, section 4.4).

import { basicAuthorization } from "../../../base/text.ts";
import { ConfigError, orElse } from "../../errors.ts";
import { failureText, type HttpRequest, parseUrl, send, shownUrl } from "./request.ts";
import type { HttpSinkOptions } from "./sink-options.ts";

const renewEarlyMs = 30_000;

interface Token {
  readonly header: string;
  readonly renewAtMs: number;
}

export class OauthTokens {
  readonly #request: HttpRequest;
  /** The field of the response that holds the token. */
  readonly #tokenField: string;
  #token: Token | null = null;
  #fetching: Promise<Token> | null = null;

  /** Throws ConfigError. */
  constructor(options: HttpSinkOptions, signal: AbortSignal) {
    const url = options["oauth2.access.token.url"] ?? options["oauth2.token.url"];
    const { "oauth2.client.id": id, "oauth2.client.secret": secret, "oauth2.client.scope": scope } = options;
    if (url === null || id === null || secret === null) {
      const needed = "oauth2.access.token.url, oauth2.client.id and oauth2.client.secret";
      throw new ConfigError(`the type oauth2 needs ${needed}`, "http.authorization.type");
    }
    const form = new URLSearchParams({ grant_type: "client_credentials" });
    const headers = new Headers({ "content-type": "application/x-www-form-urlencoded" });
    const hasSecretBody = options["oauth2.client.authorization.mode"] === "url";
    if (scope !== null) form.set("scope", scope);
    if (hasSecretBody) {
      form.set("client_id", id);
      form.set("client_secret", secret);
    } else {
      headers.set("authorization", basicAuthorization(encodeURIComponent(id), encodeURIComponent(secret)));
    }
    const request = { method: "POST", headers, body: form.toString(), hasSecretBody, signal };
    const timeoutMs = options["http.timeout"] * 1_000;
    this.#request = { ...request, url: parseUrl(url, "oauth2.access.token.url"), timeoutMs };
    this.#tokenField = options["oauth2.response.token.property"];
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
    const response = await send(this.#request);
    if (!response.isOk) throw new Error(`could not get a token: ${failureText(response)}`);
    // The parser's message would quote the body, which may hold a token.
    const fields: Record<string, unknown> = orElse(() => JSON.parse(response.body.toString()), null) ?? {};
    const token = fields[this.#tokenField];
    if (typeof token !== "string" || !/^[\x20-\x7e]+$/.test(token)) {
      const url = shownUrl(this.#request.url);
      throw new Error(`the response of ${url} has no token in the JSON field ${this.#tokenField}`);
    }
    const lifeMs = (Number(fields.expires_in) || 300) * 1_000;
    return { header: `Bearer ${token}`, renewAtMs: Date.now() + Math.max(lifeMs / 2, lifeMs - renewEarlyMs) };
  }
}
