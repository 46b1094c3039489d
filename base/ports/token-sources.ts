// port: where a client gets OAuth tokens: from an HTTP endpoint, or from a file.

export interface FormPost {
  readonly url: string;
  readonly authorization: string;
  readonly form: Readonly<Record<string, string>>;
  readonly timeoutMs: number;
}

export interface TokenSources {
  /** Does not follow redirects. Rejects if no complete response of a reasonable size arrives in time. */
  postForm(post: FormPost): Promise<{ status: number; body: string }>;
  /** The error does not name the path, in case the token itself was given by mistake. */
  readFile(path: string): Promise<string>;
}
