// core: the subject and issuer of an X.509 certificate as Java writes them (RFC 2253). Kafka's principals and
// ACLs contain this text, and Node's `subject` differs from it in order, escapes and attribute names. It also
// reads the extensions that Node does not show.

interface Element {
  readonly tag: number;
  readonly content: Uint8Array;
  /** Includes the tag and the length. */
  readonly encoded: Uint8Array;
}

const keywords: Readonly<Record<string, string>> = {
  "2.5.4.3": "CN",
  "2.5.4.6": "C",
  "2.5.4.7": "L",
  "2.5.4.8": "ST",
  "2.5.4.9": "STREET",
  "2.5.4.10": "O",
  "2.5.4.11": "OU",
  "0.9.2342.19200300.100.1.1": "UID",
  "0.9.2342.19200300.100.1.25": "DC",
};

/** By DER tag: UTF8String, PrintableString, TeletexString, IA5String, GeneralString, BMPString. */
const stringEncodings: Readonly<Record<number, string>> = {
  12: "utf-8",
  19: "utf-8",
  20: "latin1",
  22: "utf-8",
  27: "utf-8",
  30: "utf-16be",
};

const versionTag = 0xa0;
const extensionsTag = 0xa3;
/** Far more than any real one has. Decoding takes quadratic time, and anyone can send a certificate. */
const oidBytesMax = 256;

/** Throws when `der` is not a certificate in DER. */
export function certificateNames(der: Uint8Array): { subject: string; issuer: string } {
  const fields = childrenOf(childrenOf(elementsOf(der)[0])[0]);
  const [_serial, _algorithm, issuer, _validity, subject] = fields.slice(
    fields[0]?.tag === versionTag ? 1 : 0,
  );
  return { subject: nameText(subject), issuer: nameText(issuer) };
}

/** The first eight bits of an extension that is a bit string, such as the key usage. Null: it is absent. */
export function extensionBits(der: Uint8Array, oid: string): number | null {
  const field = childrenOf(childrenOf(elementsOf(der)[0])[0]).find(({ tag }) => tag === extensionsTag);
  const extensions = field === undefined ? [] : childrenOf(childrenOf(field)[0]).map(childrenOf);
  const found = extensions.find(([id]) => id !== undefined && oidText(id.content) === oid);
  // A bit string's first byte counts its unused bits.
  return found === undefined ? null : (childrenOf(found.at(-1))[0]?.content[1] ?? 0);
}

function nameText(name: Element | undefined): string {
  return childrenOf(name)
    .map((set) => childrenOf(set).map(attributeText).join("+"))
    .reverse()
    .join(",");
}

function attributeText(attribute: Element): string {
  const [type, value] = childrenOf(attribute);
  if (type === undefined || value === undefined) throw malformed();
  const oid = oidText(type.content);
  const keyword = keywords[oid];
  const encoding = stringEncodings[value.tag];
  if (keyword === undefined || encoding === undefined) {
    const hex = Array.from(value.encoded, (byte) => byte.toString(16).padStart(2, "0")).join("");
    return `${keyword ?? oid}=#${hex}`;
  }
  const text = new TextDecoder(encoding, { ignoreBOM: true }).decode(value.content);
  const escaped = text
    .replace(/[,+"\\<>;=#]/g, "\\$&")
    .replaceAll("\0", "\\00")
    // Without the lookbehind, a long run of blanks inside the text would take quadratic time.
    .replace(/^[ \r]+|(?<![ \r])[ \r]+$/g, (blanks) => blanks.replace(/[ \r]/g, "\\$&"));
  return `${keyword}=${escaped}`;
}

function oidText(content: Uint8Array): string {
  if (content.length > oidBytesMax) throw malformed();
  const arcs: bigint[] = [];
  let arc = 0n;
  for (const byte of content) {
    arc = (arc << 7n) | BigInt(byte & 0x7f);
    if (byte >= 0x80) continue;
    arcs.push(arc);
    arc = 0n;
  }
  // The first number holds two arcs.
  const [joined = 0n, ...rest] = arcs;
  const first = joined < 80n ? joined / 40n : 2n;
  return [first, joined - first * 40n, ...rest].join(".");
}

function childrenOf(parent: Element | undefined): Element[] {
  if (parent === undefined) throw malformed();
  return elementsOf(parent.content);
}

function elementsOf(bytes: Uint8Array): Element[] {
  const elements: Element[] = [];
  for (let at = 0; at < bytes.length; ) {
    const first = bytes[at + 1];
    if (first === undefined || first === 0x80) throw malformed();
    const start = at + 2 + (first > 0x80 ? first - 0x80 : 0);
    const length = first < 0x80 ? first : bytes.subarray(at + 2, start).reduce((sum, b) => sum * 256 + b, 0);
    const end = start + length;
    if (end > bytes.length) throw malformed();
    elements.push({ tag: bytes[at]!, content: bytes.subarray(start, end), encoded: bytes.subarray(at, end) });
    at = end;
  }
  return elements;
}

function malformed(): Error {
  return new Error("the certificate is not valid DER");
}
