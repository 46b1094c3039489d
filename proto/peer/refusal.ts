// core: recognizes a refused connection among the errors of peer calls and streams. Unlike a connection that
// closes or times out, it shows that the machine is up and that nothing listens on the port.

/** gRPC has one status for all connection failures, and names the system's error only in the message. */
export function isRefusal(error: unknown): boolean {
  return error instanceof Error && /\bECONNREFUSED\b/.test(error.message);
}
