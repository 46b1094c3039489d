// shell: sends one request to a schema registry, trying each of its URLs once. Only a response in the
// registry's own format counts: anything else may come from a proxy or from a wrong address.

import { limits } from "../../base/limits.ts";
import type { ClientEnv } from "../../base/ports/env.ts";
import type { HttpCall, HttpResponse } from "../../base/ports/http.ts";
import { untilAborted } from "../../base/with-timeout.ts";
import { LoginOutage } from "../connection/login-outage.ts";
import { asError, ClientError, hasClientCode, RegistryError } from "../errors.ts";
import type { ConnectionOptions } from "../options/connection-options.ts";
import { registryOptionsOf } from "../options/registry-options.ts";
import { closedError } from "../timers.ts";
import { AdvertisedLocation, givenLocation, type RegistryLocation } from "./registry-location.ts";

export interface RegistryRequest<Result> {
  /** Begins the messages of its errors. */
  readonly action: string;
  readonly method: HttpCall["method"];
  /** With the query, and already encoded. */
  readonly path: string;
  readonly body?: object;
  /** Older registries lack this path, so their bare 404 is a RegistryError. */
  readonly isNewPath?: boolean;
  /** Returns undefined if the response does not have the expected form. */
  readonly read: (response: unknown) => Result | undefined;
}

const mediaType = "application/vnd.schemaregistry.v1+json";
const defaultTimeoutMs = 10_000;
const messageLengthMax = 4_000;

export class RegistryRequests {
  readonly #env: ClientEnv;
  readonly #location: RegistryLocation;
  readonly #timeoutMs: number;
  readonly #inFlight = new Set<AbortController>();
  /** The URL that responded last is tried first. */
  #preferred = "";
  #isClosed = false;

  constructor(env: ClientEnv, connection: ConnectionOptions) {
    const given = connection.schemaRegistry === null ? null : registryOptionsOf(connection.schemaRegistry);
    this.#env = env;
    this.#location = given === null ? new AdvertisedLocation(env, connection) : givenLocation(env, given);
    this.#timeoutMs = given?.timeoutMs ?? defaultTimeoutMs;
  }

  async urls(): Promise<readonly string[]> {
    this.#checkOpen();
    try {
      return await this.#location.urls();
    } finally {
      this.#checkOpen();
    }
  }

  /** Rejects with RegistryError, or with ClientError REGISTRY_UNAVAILABLE or CLOSED. */
  async send<Result>(request: RegistryRequest<Result>): Promise<Result> {
    const urls = await this.urls();
    const first = Math.max(0, urls.indexOf(this.#preferred));
    const urlsByProblem = new Map<string, string[]>();
    let status = 0;
    for (const url of [...urls.slice(first), ...urls.slice(0, first)]) {
      try {
        const result = await this.#sendTo(url, request);
        this.#preferred = url;
        return result;
      } catch (error) {
        this.#checkOpen();
        if (error instanceof RegistryError) this.#preferred = url;
        const hasNoToken = error instanceof LoginOutage || hasClientCode(error, "AUTHENTICATION_FAILED");
        if (!hasNoToken && error instanceof ClientError) throw error;
        if (error instanceof UnusableResponse) status = error.status;
        const { message } = asError(error);
        urlsByProblem.set(message, [...(urlsByProblem.get(message) ?? []), url]);
      }
    }
    this.#location.doubt();
    const problems = [...urlsByProblem].map(([problem, at]) => `${at.join(", ")}: ${problem}`);
    const text = `${request.action}: the schema registry is unavailable: ${problems.join("; ")}`;
    const details = { mayHaveBeenWritten: request.method !== "GET", cause: { status } };
    throw new ClientError("REGISTRY_UNAVAILABLE", text, details);
  }

  close(): void {
    this.#isClosed = true;
    this.#location.close();
    for (const call of this.#inFlight) call.abort();
  }

  #checkOpen(): void {
    if (this.#isClosed) throw closedError();
  }

  async #sendTo<Result>(url: string, request: RegistryRequest<Result>): Promise<Result> {
    const call = new AbortController();
    const timer = this.#env.clock.after(this.#timeoutMs, () => call.abort());
    this.#inFlight.add(call);
    try {
      return await untilAborted(call.signal, this.#exchange(url, request, call.signal), (): never => {
        throw new Error(`no response within ${this.#timeoutMs} ms`);
      });
    } finally {
      timer.cancel();
      this.#inFlight.delete(call);
    }
  }

  async #exchange<Result>(
    url: string,
    request: RegistryRequest<Result>,
    signal: AbortSignal,
  ): Promise<Result> {
    const { http } = this.#env;
    if (http === undefined) throw new Error("this environment has no HTTP");
    const { tls, authorization, advice } = await this.#location.accessTo(url);
    const body = request.body === undefined ? null : JSON.stringify(request.body);
    const headers = {
      accept: `${mediaType}, application/json`,
      ...(body !== null && { "content-type": mediaType }),
      ...(authorization !== null && { authorization }),
    };
    const responseBytesMax = limits.registryResponseBytesMax;
    const call = {
      method: request.method,
      url: url + request.path,
      headers,
      body,
      tls,
      responseBytesMax,
      signal,
    };
    return resultOf(request, await http.request(call), advice);
  }
}

class UnusableResponse extends Error {
  readonly status: number;

  constructor(status: number, problem: string) {
    super(`HTTP status ${status}: ${problem}`);
    this.status = status;
  }
}

function resultOf<Result>(request: RegistryRequest<Result>, response: HttpResponse, advice: string): Result {
  const { status, body } = response;
  if (body === null) throw new UnusableResponse(status, `more than ${limits.registryResponseBytesMax} bytes`);
  const json = parsed(body);
  const result = status === 200 && json !== undefined ? request.read(json) : undefined;
  if (result !== undefined) return result;
  const { error_code: code, message } = Object(json) as Record<string, unknown>;
  const text = typeof message === "string" ? message.slice(0, messageLengthMax).replace(/\p{Cc}/gu, " ") : "";
  if (status === 401 || status === 403) throw new UnusableResponse(status, `${text || "refused"}; ${advice}`);
  if (typeof code !== "number" || !String(code).startsWith(String(status)))
    throw new UnusableResponse(status, "the response is not that of a schema registry");
  // A bare 404 means that the path is unknown, so the URL is wrong.
  const isRefusal =
    status === 404 ? code !== 404 || request.isNewPath : [400, 409, 413, 422].includes(status);
  throw isRefusal ? new RegistryError(request.action, code, text) : new UnusableResponse(status, text);
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
