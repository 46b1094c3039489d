// core: protects HTTP servers on loopback from DNS rebinding. A web page can point its own domain at
// 127.0.0.1, and the browser then lets it read the responses. Only the Host header gives that away.

/** Container engines forward these to the machine's loopback. Nobody can register a name in `.internal`. */
const containerHosts = ["host.docker.internal", "host.containers.internal"];

const normalized = (name: string): string => name.toLowerCase().replace(/\.$/, "");

/** `address` is the IP address that a server is bound to. */
export function isLoopback(address: string): boolean {
  return address === "::1" || /^(::ffff:)?127\./.test(address);
}

/**
 * Whether a Host header names an IP address, `localhost` or one of `names`. Browsers always send the header,
 * so a request without it passes.
 */
export function isAllowedHost(header: string | undefined, names: readonly string[]): boolean {
  if (header === undefined || header === "") return true;
  const given = /^(\[[\da-f:.]+\]|[^:[\]]+)(:\d*)?$/i.exec(header)?.[1];
  if (given === undefined) return false;
  const name = normalized(given);
  if (name.startsWith("[") || /^\d{1,3}(\.\d{1,3}){3}$/.test(name)) return true;
  if (name === "localhost" || name.endsWith(".localhost")) return true;
  return [...containerHosts, ...names].some((allowed) => normalized(allowed) === name);
}
