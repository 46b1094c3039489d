// port: other threads of this process, for work that would keep the main thread busy for too long.

export interface Thread<Request, Response> {
  /**
   * One call at a time. Both values are copied. If it rejects, the thread has ended; the error's `code` is
   * ERR_WORKER_OUT_OF_MEMORY if its heap was full.
   */
  call(request: Request): Promise<Response>;
  /** Also interrupts a call. */
  stop(): void;
}

export interface Threads {
  /** `main` is a module that responds once to each message. It does not keep the process alive. */
  start<Request, Response>(main: URL): Thread<Request, Response>;
}
