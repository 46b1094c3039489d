// adapter: the TLS handshakes that this process has started as a client and not finished. A frozen server
// accepts the connection and never answers, which keeps the process alive until the handshake times out.

/** Each function unrefs the socket and the timer of one handshake. */
export const pendingHandshakes = new Set<() => void>();

/** For a program that has done its work. The handshakes continue if something else keeps it running. */
export function unrefHandshakes(): void {
  for (const unref of pendingHandshakes) unref();
}
