// core: one spelling for each IP address, so that the host of an ACL can be compared with a client's.

const ipv4 = /^(?:(?:25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(?:\.(?!$)|$)){4}$/;

/**
 * IPv4 in dotted form, also if it is mapped into IPv6; IPv6 in eight groups, as Kafka writes it, without
 * brackets and zone. Null if `text` is not an address.
 */
export function canonicalAddress(text: string): string | null {
  if (ipv4.test(text)) return text;
  const groups = ipv6Groups(text.replace(/^\[(.*)\]$/, "$1").replace(/%[\w.-]+$/, ""));
  if (groups === null) return null;
  const isMapped = groups.slice(0, 6).every((group, at) => group === (at === 5 ? 0xffff : 0));
  if (!isMapped) return groups.map((group) => group.toString(16)).join(":");
  return groups
    .slice(6)
    .flatMap((group) => [group >> 8, group & 0xff])
    .join(".");
}

function ipv6Groups(text: string): number[] | null {
  const lastAt = text.lastIndexOf(":") + 1;
  let hex = text;
  if (lastAt > 0 && ipv4.test(text.slice(lastAt))) {
    const [a = 0, b = 0, c = 0, d = 0] = text.slice(lastAt).split(".").map(Number);
    hex = `${text.slice(0, lastAt)}${((a << 8) | b).toString(16)}:${((c << 8) | d).toString(16)}`;
  }
  const [head = [], tail, extra] = hex.split("::").map((half) => (half === "" ? [] : half.split(":")));
  const missing = 8 - head.length - (tail?.length ?? 0);
  if (extra !== undefined || (tail === undefined ? missing !== 0 : missing < 1)) return null;
  const groups = [...head, ...Array<string>(missing).fill("0"), ...(tail ?? [])];
  if (!groups.every((group) => /^[0-9a-f]{1,4}$/i.test(group))) return null;
  return groups.map((group) => Number.parseInt(group, 16));
}
