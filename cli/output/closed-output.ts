// adapter: ends a command quietly when the reader of its output has gone, as with `| head`.

/** The exit code that shells use for SIGPIPE. */
const brokenPipeCode = 141;

function onError(this: NodeJS.WriteStream, error: NodeJS.ErrnoException): void {
  // A command that has to clean up first listens for the error itself.
  if (this.listenerCount("error") > 1) return;
  if (error.code !== "EPIPE") throw error;
  // Without an exit code, the command was cut short and must not report success.
  process.exit(process.exitCode ?? brokenPipeCode);
}

export function endWithClosedOutput(): void {
  for (const stream of [process.stdout, process.stderr]) stream.off("error", onError).on("error", onError);
}
