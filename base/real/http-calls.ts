// adapter: HTTP requests with Node's fetch, or with its https module where certificates are given.
import type { HttpClient } from "../ports/http.ts";
import { fetchWith } from "./http-client.ts";

export const realHttpClient: HttpClient = {
  async request({ method, url, headers, body, tls, answerBytesMax, signal }) {
    try {
      const request = { method, headers, ...(body !== null && { body }), redirect: "error", signal } as const;
      const response = await fetchWith({ tls, authorization: null }, new URL(url), request);
      const { status } = response;
      const chunks: Uint8Array[] = [];
      let bytes = 0;
      for await (const chunk of response.body ?? []) {
        bytes += chunk.length;
        if (bytes > answerBytesMax) return { status, body: null };
        chunks.push(chunk);
      }
      return { status, body: Buffer.concat(chunks).toString() };
    } catch (error) {
      // The error of fetch says only "fetch failed".
      const cause = error instanceof TypeError ? (error.cause ?? error) : error;
      const { message, code } = cause as NodeJS.ErrnoException;
      throw new Error(message || code);
    }
  },
};
