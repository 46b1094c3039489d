// core: protects HTTP servers from foreign web pages. A page can point its own domain at 127.0.0.1 (DNS
// rebinding) and then read the responses, which only the Host header reveals. It can also send a request
// without reading the response, which the Origin header reveals.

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

/**
 * Whether a request comes from the server's own pages or from no browser at all. A page on one of `names` is
 * allowed too, because a reverse proxy may have replaced the Host header.
 */
export function isAllowedOrigin(
  header: string | undefined,
  hostHeader: string | undefined,
  names: readonly string[],
): boolean {
  if (header === undefined) return true;
  const origin = URL.parse(header);
  if (origin === null) return false;
  return (
    origin.host === hostHeader?.toLowerCase() || names.some((name) => name.toLowerCase() === origin.hostname)
  );
}
