// core: requests, responses and errors of the REST API, in Kafka Connect's format.

export interface ApiRequest {
  readonly method: string;
  /** Includes the query string. */
  readonly path: string;
  readonly params: Readonly<Record<string, string>>;
  readonly query: URLSearchParams;
  /** Undefined if the request has none. */
  readonly body: unknown;
  readonly authorization: string | null;
  /** The header If-Match. */
  readonly ifMatch?: string | undefined;
  /** True if the caller has logged in, and may not make changes. */
  readonly isReader?: boolean;
  /** For the audit log. `host` is an IP address. */
  readonly sender?: { readonly principal: string; readonly host: string } | undefined;
}

export interface ApiResponse {
  readonly status: number;
  /** A string is sent as plain text, anything else as JSON. */
  readonly body?: unknown;
  readonly location?: string;
  readonly etag?: string;
}

/** Handlers by method and path, such as `GET /connectors/:name`. */
export type Routes = Readonly<Record<string, (request: ApiRequest) => Promise<ApiResponse>>>;

export class ApiError extends Error {
  override readonly name = "ApiError";
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export function apiErrorOf(error: unknown): ApiError {
  if (error instanceof ApiError) return error;
  if (!(error instanceof Error)) return new ApiError(500, String(error));
  return new ApiError(error.name === "ConfigError" ? 400 : 500, error.message);
}

export function notFound(what: string): ApiError {
  return new ApiError(404, what);
}

/** Reads a boolean parameter in upper or lower case, as Kafka Connect does. Null if it is neither value. */
export function flagOf(query: URLSearchParams, name: string): boolean | null {
  const value = query.get(name)?.toLowerCase();
  return value === "true" || value === "false" ? value === "true" : null;
}

export const ok = (body: unknown): ApiResponse => ({ status: 200, body });
