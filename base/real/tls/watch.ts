// adapter: watches the certificates of a process for their expiry, including those of NODE_EXTRA_CA_CERTS.
import { ExpiryWatch, type WatchEnv } from "../../expiry-watch.ts";
import type { TlsSource } from "../../ports/tls.ts";
import { loadTlsSource } from "./source.ts";

/** For a server other than a node. Without TLS, it does nothing. */
export function watchCertificates(
  env: WatchEnv,
  byListener: Readonly<Record<string, { readonly source: TlsSource } | null>>,
): ExpiryWatch {
  const watch = new ExpiryWatch(env);
  for (const [listener, tls] of Object.entries(byListener)) watch.add(listener, tls?.source);
  if (Object.values(byListener).some((tls) => tls !== null)) watch.add("outgoing", extraAuthorities());
  watch.start();
  return watch;
}

/** Like Node, it reads the file once. Undefined without a usable file, which Node reports itself. */
export function extraAuthorities(): TlsSource | undefined {
  const path = process.env.NODE_EXTRA_CA_CERTS;
  if (!path) return undefined;
  try {
    const content = process.getBuiltinModule("node:fs").readFileSync(path);
    return loadTlsSource({ trust: [{ name: `NODE_EXTRA_CA_CERTS (${path})`, content }] });
  } catch {
    return undefined;
  }
}
