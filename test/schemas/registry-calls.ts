// test: short requests to a registry over HTTP or HTTPS.
import { request as httpRequest } from "node:http";
import { request as httpsRequest, type RequestOptions } from "node:https";

export interface HttpResult {
  readonly status: number;
  // biome-ignore lint/suspicious/noExplicitAny: tests compare whatever JSON the registry returns.
  readonly json: any;
  readonly headers: Readonly<Record<string, unknown>>;
}

/** `what` is a method and a path. */
export function call(
  url: string,
  what: string,
  body?: unknown,
  options: RequestOptions = {},
): Promise<HttpResult> {
  const [method, path] = what.split(" ");
  const headers = { "content-type": "application/json", ...options.headers };
  const send = url.startsWith("https:") ? httpsRequest : httpRequest;
  return new Promise((resolve, reject) => {
    const sent = send(`${url}${path}`, { method, agent: false, ...options, headers }, (response) => {
      response.toArray().then((chunks) => {
        const json = JSON.parse(Buffer.concat(chunks).toString());
        resolve({ status: response.statusCode!, json, headers: response.headers });
      }, reject);
    });
    sent.on("error", reject).end(body === undefined ? undefined : JSON.stringify(body));
  });
}

/** A request body whose schema differs for each name. */
export function schemaNamed(name: string): { schema: string } {
  return { schema: JSON.stringify({ type: "record", name, fields: [] }) };
}

export function basic(user: string, password: string): { authorization: string } {
  return { authorization: `Basic ${Buffer.from(`${user}:${password}`).toString("base64")}` };
}
