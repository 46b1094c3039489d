// The typed client of the console's API. A call that fails rejects with ApiError.
import { hc } from "hono/client";
import { messageOf } from "../../../../base/message-of.ts";
import type { Api } from "../../server/api.ts";
import type { Problem, ProblemKind } from "../../server/problem.ts";
import { currentToken } from "./token.ts";

export class ApiError extends Error implements Problem {
  override readonly name = "ApiError";
  readonly kind: ProblemKind;

  constructor({ kind, message }: Problem) {
    super(message);
    this.kind = kind;
  }
}

export function asProblem(error: unknown): Problem {
  if (error instanceof ApiError) return error;
  return { kind: "bug", message: messageOf(error) };
}

function lost(error: unknown): never {
  if (error instanceof DOMException && error.name === "AbortError") throw error;
  const message = "The console's server does not answer. Check that ottla console or ottla dev is running.";
  throw new ApiError({ kind: "unavailable", message });
}

const checkedFetch: typeof fetch = async (input, init) => {
  const response = await fetch(input, init).catch(lost);
  if (response.ok) return response;
  // A reverse proxy answers in a format of its own.
  const problem: Partial<Problem> | null = await response.json().catch(() => null);
  throw new ApiError({
    kind: problem?.kind ?? "unavailable",
    message: problem?.message ?? `The server answered with status ${response.status}.`,
  });
};

export const api = hc<Api>(new URL("api", location.href).href, {
  fetch: checkedFetch,
  headers: () => ({ "x-ottla-token": currentToken(), "content-type": "application/json" }),
});

export async function json<T>(call: Promise<{ json(): Promise<T> }>): Promise<T> {
  return await (await call).json().catch(lost);
}

/** Reads a response of JSON lines. One that fails midway ends with a line that says why; then this throws. */
export async function* jsonLines<T>({ body }: Pick<Response, "body">): AsyncGenerator<T> {
  const reader = body!.pipeThrough(new TextDecoderStream()).getReader();
  try {
    for (let rest = ""; ; ) {
      const { done, value } = await reader.read().catch(lost);
      if (done) return;
      const lines = (rest + value).split("\n");
      rest = lines.pop()!;
      for (const line of lines.map((text) => JSON.parse(text))) {
        if ("problem" in line) throw new ApiError(line.problem);
        yield line;
      }
    }
  } finally {
    reader.cancel().catch(() => {});
  }
}
