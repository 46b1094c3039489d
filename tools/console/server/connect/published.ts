// The address that a Connect worker publishes in its group, and whether the console may call it.
// Anyone who may read the group can join it and publish anything.
import { isLoopback } from "../../../../base/host-check.ts";

function textIn(data: Uint8Array): unknown {
  const bytes = Buffer.from(data);
  // Ottla's workers send JSON. Kafka Connect's send a version, and then the URL after its length.
  if (bytes[0] === 0x7b) return JSON.parse(bytes.toString()).url;
  return bytes.toString("utf8", 4, 4 + bytes.readInt16BE(2));
}

/** Null unless it is a bare origin, so a member cannot choose the path that is called. */
export function publishedUrl(data: Uint8Array): string | null {
  try {
    const { href, origin } = new URL(String(textIn(data)));
    return /^https?:\/\/[\w.:[\]-]{1,300}$/.test(origin) && href === `${origin}/` ? origin : null;
  } catch {
    return null;
  }
}

/** A name such as 127.example.com can resolve to anything. */
function isThisMachine(host: string): boolean {
  const address = host.replace(/^\[(.*)\]$/, "$1");
  return address === "localhost" || (/^[\d.:]+$/.test(address) && isLoopback(address));
}

export interface ClusterPlace {
  /** Of the bootstrap servers and of all brokers. */
  readonly hosts: readonly string[];
  readonly isDev: boolean;
}

/** Only programs on this machine can join a group of a cluster on loopback. */
export function mayCall(url: string, { hosts, isDev }: ClusterPlace): boolean {
  return hosts.length > 0 && hosts.every(isThisMachine) && (isDev || isThisMachine(new URL(url).hostname));
}
