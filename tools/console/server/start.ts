// The web console's server. It is an ordinary client in a process of its own, so it outlives the
// brokers it watches and also works with Apache Kafka. api.ts has the routes; ../pages is the browser's side.
import type { IncomingMessage, ServerResponse } from "node:http";
import { getRequestListener } from "@hono/node-server";
import { ForeignSiteRefusal, type HttpRefusal, listenHttp } from "../../../base/real/http-server.ts";
import { bodyBytesMax, createApi } from "./api.ts";
import { startRecording } from "./cluster/recorder.ts";
import { ConsoleContext } from "./context.ts";
import { securityHeaders } from "./guard.ts";
import type { ConsoleOptions } from "./options.ts";
import { StaticFiles } from "./static-files.ts";

export interface RunningConsole {
  readonly port: number;
  /** True if only this machine can connect. */
  readonly isLocal: boolean;
  close(): Promise<void>;
}

const healthPath = "/healthz";

/** Does not wait for the cluster. If it cannot listen, it rejects with Node's error. */
export async function startConsole(options: ConsoleOptions): Promise<RunningConsole> {
  const files = new StaticFiles(options.pages);
  const context = new ConsoleContext(options);
  const api = getRequestListener(createApi(context).fetch, { overrideGlobalObjects: false });
  const handle = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    for (const [name, value] of Object.entries(securityHeaders)) response.setHeader(name, value);
    if (request.url?.startsWith("/api/")) await api(request, response);
    else if (request.url === healthPath)
      response.writeHead(200, { "content-type": "text/plain" }).end("ok\n");
    else files.serve(request, response);
  };
  try {
    const listener = await listenHttp({
      host: options.host,
      port: options.port,
      tls: options.tls,
      allowedHosts: options.allowedHosts,
      alwaysChecksHost: true,
      openPaths: [healthPath],
      bodyBytesMax,
      connectionsMax: 1_000,
      handle,
      refuse,
    });
    startRecording(context);
    const close = async (): Promise<void> => {
      await listener.close();
      await context.close();
    };
    return { port: listener.port, isLocal: listener.isLocal, close };
  } catch (error) {
    await context.close();
    throw error;
  }
}

function refuse(refusal: HttpRefusal, response: ServerResponse): void {
  const remedy = refusal instanceof ForeignSiteRefusal ? " To allow its name, use --allow-host." : "";
  response.writeHead(refusal.status, { ...securityHeaders, "content-type": "application/json" });
  response.end(JSON.stringify({ kind: "denied", message: refusal.message + remedy }));
}
