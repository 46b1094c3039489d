// port: the one HTTP request that a client makes, to get an OAuth token.

export interface FormPost {
  readonly url: string;
  readonly authorization: string;
  readonly form: Readonly<Record<string, string>>;
  readonly timeoutMs: number;
}

/** Does not follow redirects. Rejects if no complete response of a reasonable size arrives in time. */
export type PostForm = (post: FormPost) => Promise<{ status: number; body: string }>;
