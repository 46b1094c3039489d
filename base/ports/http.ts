// port: HTTP requests with small text bodies, such as those to a schema registry or for OAuth tokens.
import type { ClientTls } from "./tls.ts";

export interface HttpCall {
  readonly method: "GET" | "POST" | "PUT" | "DELETE";
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | null;
  /** For an https URL. Null means that it is verified with Node's authorities. */
  readonly tls: ClientTls | null;
  readonly responseBytesMax: number;
  readonly signal: AbortSignal;
}

export interface HttpResponse {
  readonly status: number;
  /** Null if it is larger than `responseBytesMax`. */
  readonly body: string | null;
}

export interface HttpClient {
  /** Does not follow redirects. Rejects if no complete response arrives, or when the signal is aborted. */
  request(call: HttpCall): Promise<HttpResponse>;
}

export interface FormPost {
  readonly url: string;
  readonly authorization: string;
  readonly form: Readonly<Record<string, string>>;
  readonly timeoutMs: number;
}

/** Where a client gets OAuth tokens: from an HTTP endpoint, or from a file. */
export interface TokenSources {
  /** Does not follow redirects. Rejects if no complete response of a reasonable size arrives in time. */
  postForm(post: FormPost): Promise<{ status: number; body: string }>;
  /** The error does not name the path, in case the token itself was given by mistake. */
  readFile(path: string): Promise<string>;
}
