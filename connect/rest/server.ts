// adapter: the HTTP server of the REST API. It turns away what a foreign web page can send before any route
// sees it: unknown host names, changes from other origins, and bodies that are not JSON.
import type { IncomingMessage, Server } from "node:http";
import type { AddressInfo } from "node:net";
import { createAdaptorServer, type HttpBindings } from "@hono/node-server";
import { Hono } from "hono";
import { isAllowedHost, isLoopback } from "../../base/host-check.ts";
import type { WorkerSettings } from "../config/worker-settings.ts";
import { jsonText, parseJson } from "../data/json-text.ts";
import { fullMessage } from "../errors.ts";
import { type ApiAnswer, ApiError, type ApiRequest, apiErrorOf, type Routes } from "./api-error.ts";

const bodyBytesMax = 4 * 1024 * 1024;
const forwardMs = 90_000;

type ListenerSettings = Pick<WorkerSettings, "listen" | "advertised" | "allowedHosts">;
type App = Hono<{ Bindings: HttpBindings }>;

const tooLarge = (): ApiError => new ApiError(413, `The body may have at most ${bodyBytesMax} bytes.`);

const isDeclaredTooLarge = ({ headers }: IncomingMessage): boolean =>
  Number(headers["content-length"] ?? 0) > bodyBytesMax;

/** Stops reading at the limit, which a chunked body does not declare. */
async function readText(incoming: IncomingMessage): Promise<string> {
  if (isDeclaredTooLarge(incoming)) throw tooLarge();
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of incoming.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > bodyBytesMax) throw tooLarge();
    chunks.push(chunk);
  }
  try {
    return new TextDecoder("utf-8", { fatal: true }).decode(Buffer.concat(chunks));
  } catch {
    throw new ApiError(400, "The body is not valid UTF-8.");
  }
}

async function readBody(incoming: IncomingMessage): Promise<unknown> {
  const text = await readText(incoming);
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

/** `isLocal`: the server listens on loopback. Elsewhere it has names that it cannot know. */
function checkCaller(
  { method, headers }: IncomingMessage,
  settings: ListenerSettings,
  isLocal: boolean,
): void {
  const { listen, advertised, allowedHosts } = settings;
  const ownNames = [listen.host, advertised.host ?? listen.host, ...allowedHosts];
  const remedy = "If it is yours, add its name to the worker's setting rest.allowed.hosts.";
  if ((isLocal || allowedHosts.length > 0) && !isAllowedHost(headers.host, ownNames)) {
    throw new ApiError(403, `The host ${headers.host} is not allowed. ${remedy}`);
  }
  if (method === "GET" || method === "HEAD" || headers.origin === undefined) return;
  const origin = URL.parse(headers.origin);
  const isOwn = origin?.host === headers.host?.toLowerCase();
  // A reverse proxy may have replaced the Host header.
  if (origin !== null && (isOwn || allowedHosts.some((name) => name.toLowerCase() === origin.hostname)))
    return;
  throw new ApiError(403, `The origin ${headers.origin} may not make changes. ${remedy}`);
}

function responseOf({ status, body, location }: ApiAnswer, url: string): Response {
  const headers = new Headers({ "x-content-type-options": "nosniff" });
  if (location !== undefined) headers.set("location", new URL(location, url).href);
  if (body === undefined) return new Response(null, { status, headers });
  const isText = typeof body === "string";
  headers.set("content-type", isText ? "text/plain; version=0.0.4; charset=utf-8" : "application/json");
  return new Response(isText ? body : jsonText(body), { status, headers });
}

function errorResponse(error: unknown, url: string): Response {
  const { status, message } = apiErrorOf(error);
  return responseOf({ status, body: { error_code: status, message } }, url);
}

function createApp(routes: Routes): App {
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
        body: method === "GET" ? undefined : await readBody(env.incoming),
        authorization: req.header("authorization") ?? req.header("x-connect-authorization") ?? null,
      };
      return responseOf(await handler(request), req.url);
    });
  }
  app.onError((error, { req }) => errorResponse(error, req.url));
  app.notFound(({ req }) => errorResponse(new ApiError(404, "HTTP 404 Not Found"), req.url));
  return app;
}

export interface RestServer {
  readonly port: number;
  /** Whether only this machine can connect. */
  readonly isLocal: boolean;
  /** The routes are set later, because they depend on the port. */
  serve(routes: Routes): void;
  close(): Promise<void>;
}

/** Rejects if the address is in use. Port 0 picks a free one. */
export async function listen(settings: ListenerSettings): Promise<RestServer> {
  let app = createApp({});
  let isLocal = true;
  const server = createAdaptorServer({
    fetch: (request, env) => {
      try {
        checkCaller(env.incoming as IncomingMessage, settings, isLocal);
      } catch (error) {
        return errorResponse(error, request.url);
      }
      return app.fetch(request, env as HttpBindings);
    },
  }) as Server;
  // Without this listener, Node would ask for every body.
  server.on("checkContinue", (incoming, outgoing) => {
    if (!isDeclaredTooLarge(incoming)) outgoing.writeContinue();
    server.emit("request", incoming, outgoing);
  });
  await new Promise<void>((resolve, reject) => {
    // The listener stays, so that a later error such as a failed accept does not end the process.
    server.on("error", reject);
    server.listen(settings.listen.port, settings.listen.host.replace(/^\[|\]$/g, ""), resolve);
  });
  const { address, port } = server.address() as AddressInfo;
  isLocal = isLoopback(address);
  return {
    port,
    isLocal,
    serve: (routes) => {
      app = createApp(routes);
    },
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}

/** Forwards a request to another worker. */
export async function sendRequest(url: string, request: ApiRequest): Promise<ApiAnswer> {
  const { method, path, body, authorization } = request;
  try {
    const response = await fetch(new URL(path, url), {
      method,
      headers: { "content-type": "application/json", ...(authorization !== null && { authorization }) },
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
