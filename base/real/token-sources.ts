// adapter: gets tokens with Node's fetch, or from a file.
import type { TokenSources } from "../ports/http.ts";
import { boundedText } from "./http-client.ts";

const bodyBytesMax = 1 << 20;

const postForm: TokenSources["postForm"] = async ({ url, authorization, form, timeoutMs }) => {
  try {
    const response = await fetch(url, {
      method: "POST",
      headers: { authorization, accept: "application/json" },
      body: new URLSearchParams(form),
      redirect: "manual",
      signal: AbortSignal.timeout(Math.ceil(timeoutMs)),
    });
    const body = await boundedText(response, bodyBytesMax);
    if (body === null) throw new Error("the response is larger than 1 MiB");
    return { status: response.status, body };
  } catch (error) {
    // The error itself says only "fetch failed".
    const { message, code } = ((error as Error).cause ?? error) as NodeJS.ErrnoException;
    throw Object.assign(new Error(message || code), { code });
  }
};

async function readFile(path: string): Promise<string> {
  try {
    return await process.getBuiltinModule("node:fs/promises").readFile(path, "utf8");
  } catch (error) {
    throw new Error(`it cannot be read (${(error as NodeJS.ErrnoException).code})`);
  }
}

export const realTokenSources: TokenSources = { postForm, readFile };
