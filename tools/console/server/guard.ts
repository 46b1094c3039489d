// The checks that every request to the API passes before any route sees it: the token, the read-only
// switch, and the form that a page on another site cannot send. `start.ts` checks Host and Origin.
import { createHash, timingSafeEqual } from "node:crypto";
import type { HttpBindings } from "@hono/node-server";
import type { MiddlewareHandler } from "hono";
import { tooManyGuesses } from "../../../base/guess-gate.ts";
import { realGuessGate } from "../../../base/real/http-logins.ts";
import type { ConsoleOptions } from "./options.ts";
import { ProblemError } from "./problem.ts";

/** Not `Authorization`, which a reverse proxy with a login of its own would need. */
export const tokenHeader = "x-ottla-token";

/**
 * A POST below this path only reads. It is a POST because its input is too large for a URL. Every other
 * request that is not a GET counts as a change.
 */
const readingPath = "/api/read/";

const digest = (text: string): Buffer => createHash("sha256").update(text).digest();

export function guard({ token, isReadOnly }: ConsoleOptions): MiddlewareHandler {
  const expected = digest(token);
  const guesses = realGuessGate();
  return async ({ req, env }, next) => {
    const secret = req.header(tokenHeader) ?? "";
    const address = (env as HttpBindings).incoming.socket.remoteAddress ?? "";
    const verify = (): boolean => timingSafeEqual(digest(secret), expected);
    const verdict = await guesses.check({ address, secret }, verify, (isRight) => isRight);
    if (verdict === "busy") throw new ProblemError("busy", tooManyGuesses);
    if (!verdict)
      throw new ProblemError(
        "token",
        "The token is missing or wrong. Open the link that the console printed.",
      );
    if (req.method !== "GET" && req.method !== "HEAD") {
      if (!/^application\/json\s*(;|$)/i.test(req.header("content-type") ?? ""))
        throw new ProblemError("invalid", "The content type should be application/json.");
      if (isReadOnly && !(req.method === "POST" && req.path.startsWith(readingPath)))
        throw new ProblemError("denied", "This console was started with --read-only.");
    }
    await next();
  };
}

const policy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
];

/** On every response, including refusals. */
export const securityHeaders: Readonly<Record<string, string>> = {
  "content-security-policy": policy.join("; "),
  "x-content-type-options": "nosniff",
  "x-frame-options": "DENY",
  "referrer-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
  "cross-origin-opener-policy": "same-origin",
  "cache-control": "no-store",
};
