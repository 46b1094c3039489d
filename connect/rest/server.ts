// adapter: serves the REST API's routes as JSON over HTTP. A body must be declared as JSON, because a foreign
// web page can send other content types without a CORS preflight.
import { isUtf8 } from "node:buffer";
import type { IncomingMessage, ServerResponse } from "node:http";
import { getRequestListener, type HttpBindings } from "@hono/node-server";
import { Hono } from "hono";
import { httpPrincipal } from "../../base/audit-line.ts";
import type { ClientTls } from "../../base/ports/tls.ts";
import { fetchWith } from "../../base/real/http-client.ts";
import {
  ForeignSiteRefusal,
  type HttpListener,
  HttpRefusal,
  type HttpSecurity,
  listenHttp,
  peerHostOf,
  peerSubjectOf,
  readBody,
} from "../../base/real/http-server.ts";
import type { WorkerSettings } from "../config/worker-settings.ts";
import { jsonText, parseJson } from "../data/json-text.ts";
import { fullMessage } from "../errors.ts";
import { ApiError, type ApiRequest, type ApiResponse, apiErrorOf, type Routes } from "./api-error.ts";

/** An offset can describe thousands of tables, and must be accepted as it was shown. */
const bodyBytesMax = ({ method, url = "" }: IncomingMessage): number =>
  (method === "PATCH" && /^\/connectors\/[^/?]+\/offsets\b/.test(url) ? 128 : 4) * 1024 * 1024;
const forwardMs = 90_000;

type ListenerSettings = Pick<WorkerSettings, "listen" | "advertised" | "allowedHosts">;
type Callers = WeakMap<IncomingMessage, Pick<ApiRequest, "isReader" | "sender">>;
type App = Hono<{ Bindings: HttpBindings }>;

async function readJson(incoming: IncomingMessage): Promise<unknown> {
  const body = await readBody(incoming, bodyBytesMax(incoming));
  if (!isUtf8(body)) throw new ApiError(400, "The body is not valid UTF-8.");
  const text = new TextDecoder().decode(body);
  if (text.trim() === "") return undefined;
  if (!/^application\/json\s*(;|$)/i.test(incoming.headers["content-type"] ?? "")) {
    throw new ApiError(
      415,
      "HTTP 415 Unsupported Media Type: send the header Content-Type: application/json",
    );
  }
  try {
    return parseJson(text);
  } catch (error) {
    // The parser quotes the text around the mistake, which can be a password.
    const reason = (error as Error).message.replace(/, (\.\.\.)?".*$/s, "");
    throw new ApiError(400, `the body is not valid JSON: ${reason}`);
  }
}

function refuse(refusal: HttpRefusal, response: ServerResponse): void {
  const remedy = " If it is yours, add its name to the worker's setting rest.allowed.hosts.";
  const { status } = refusal;
  const message = refusal.message + (refusal instanceof ForeignSiteRefusal ? remedy : "");
  response
    .writeHead(status, { "content-type": "application/json", "x-content-type-options": "nosniff" })
    .end(jsonText({ error_code: status, message }));
}

function responseOf({ status, body, location, etag }: ApiResponse, url: string): Response {
  const headers = new Headers({ "x-content-type-options": "nosniff" });
  if (location !== undefined) headers.set("location", new URL(location, url).href);
  if (etag !== undefined) headers.set("etag", etag);
  if (body === undefined) return new Response(null, { status, headers });
  const isText = typeof body === "string";
  headers.set("content-type", isText ? "text/plain; version=0.0.4; charset=utf-8" : "application/json");
  return new Response(isText ? body : jsonText(body), { status, headers });
}

function errorResponse(error: unknown, url: string): Response {
  const { status, message } = error instanceof HttpRefusal ? error : apiErrorOf(error);
  return responseOf({ status, body: { error_code: status, message } }, url);
}

function createApp(routes: Routes, callers: Callers): App {
  const app: App = new Hono({ strict: false });
  for (const [route, handler] of Object.entries(routes)) {
    const [method = "", path = ""] = route.split(" ");
    app.on(method, path, async ({ req, env }) => {
      const url = new URL(req.url);
      const request: ApiRequest = {
        method,
        path: url.pathname + url.search,
        params: req.param(),
        query: url.searchParams,
        body: method === "GET" ? undefined : await readJson(env.incoming),
        authorization: req.header("authorization") ?? req.header("x-connect-authorization") ?? null,
        ifMatch: req.header("if-match"),
        ...callers.get(env.incoming),
      };
      return responseOf(await handler(request), req.url);
    });
  }
  app.onError((error, { req }) => errorResponse(error, req.url));
  app.notFound(({ req }) => errorResponse(new ApiError(404, "HTTP 404 Not Found"), req.url));
  return app;
}

export interface RestServer extends HttpListener {
  /** The routes are set later, because they depend on the port. */
  serve(routes: Routes): void;
}

/** Rejects if the address is in use. Port 0 picks a free one. */
export async function listen(settings: ListenerSettings, security: HttpSecurity = {}): Promise<RestServer> {
  const { host, port } = settings.listen;
  const callers: Callers = new WeakMap();
  let app = createApp({}, callers);
  const route = getRequestListener((request, env) => app.fetch(request, env as HttpBindings));
  const listener = await listenHttp({
    ...security,
    host,
    port,
    ownHosts: [settings.advertised.host ?? host],
    allowedHosts: settings.allowedHosts,
    bodyBytesMax,
    openPaths: ["/health"],
    handle: (request, response, caller) => {
      const principal = httpPrincipal(caller?.name ?? peerSubjectOf(request.socket));
      const sender = { principal, host: peerHostOf(request.socket) };
      callers.set(request, { isReader: caller?.mayWrite === false, sender });
      return route(request, response);
    },
    refuse,
  });
  return {
    ...listener,
    serve: (routes) => {
      app = createApp(routes, callers);
    },
  };
}

/** Forwards a request to another worker, with the caller's credentials. `tls` is this worker's own. */
export async function sendRequest(
  url: string,
  request: ApiRequest,
  tls: ClientTls | null = null,
): Promise<ApiResponse> {
  const { method, path, body, authorization, ifMatch } = request;
  if (tls !== null && !url.startsWith("https:")) {
    const advice = "Give it an https listener too, or send the request to it yourself.";
    throw new ApiError(409, `The request is not forwarded to ${url}, which has no TLS. ${advice}`);
  }
  try {
    const response = await fetchWith({ tls, authorization }, new URL(path, url), {
      method,
      headers: { "content-type": "application/json", ...(ifMatch !== undefined && { "if-match": ifMatch }) },
      redirect: "error",
      signal: AbortSignal.timeout(forwardMs),
      ...(body !== undefined && { body: jsonText(body) }),
    });
    const text = await response.text();
    const location = response.headers.get("location");
    return {
      status: response.status,
      ...(text !== "" && { body: parseJson(text) }),
      ...(location !== null && { location }),
    };
  } catch (error) {
    const advice = "If it is running, check its rest.advertised.host.name and rest.advertised.port.";
    throw new ApiError(500, `The worker at ${url} did not respond (${fullMessage(error)}). ${advice}`);
  }
}
