// core: the one place where the bytes of a key, value or header become something to read. No view alters
// them silently: a byte order mark stays, and JSON only gains white space.
import { indentJson } from "../../../base/indent-json.ts";

export type ViewName = "json" | "text" | "hex";

export interface Rendering {
  readonly text: string;
  readonly isCut: boolean;
}

export interface Views {
  /** Those that apply, the best first. */
  readonly names: readonly ViewName[];
  readonly isUtf8: boolean;
  /** About `length` characters at most. */
  render(name: ViewName, length: number): Rendering;
}

export function bytesOf(base64: string): Uint8Array<ArrayBuffer> {
  const binary = atob(base64);
  const bytes = new Uint8Array(binary.length);
  for (let at = 0; at < bytes.length; at++) bytes[at] = binary.charCodeAt(at);
  return bytes;
}

/** Null unless the bytes are UTF-8. If they are only a start, the last character may be incomplete. */
function utf8Of(bytes: Uint8Array, isStart: boolean): string | null {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes, { stream: isStart });
  } catch {
    return null;
  }
}

/** Small numbers in binary are valid UTF-8 too, but unreadable as text. */
const looksBinary = (text: string): boolean => text.includes("\0");

const hexOf = (bytes: Uint8Array): string =>
  Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ");

const lineBytes = 300;

/** For a cell of a table. */
export function lineOf({ base64, size }: { base64: string; size: number }): Rendering & { isHex: boolean } {
  const bytes = bytesOf(base64.slice(0, (lineBytes / 3) * 4));
  const text = utf8Of(bytes, bytes.length < size);
  const isHex = text === null || looksBinary(text);
  return { text: isHex ? hexOf(bytes) : text, isCut: bytes.length < size, isHex };
}

/** `decoded` is the JSON text of bytes that were written with a registered schema. */
export function viewsOf(bytes: Uint8Array, decoded?: string): Views {
  const text = utf8Of(bytes, false);
  const usual: ViewName[] = text === null || looksBinary(text) ? ["hex", "text"] : ["text", "hex"];
  return {
    names: decoded !== undefined || (text !== null && isJson(text)) ? ["json", ...usual] : usual,
    isUtf8: text !== null,
    render(name, length) {
      if (name === "json") return indentJson(decoded ?? text!, length);
      const start = bytes.subarray(0, name === "hex" ? Math.ceil(length / 64) * 16 : length);
      const isCut = start.length < bytes.length;
      const lenient = new TextDecoder("utf-8", { ignoreBOM: true });
      return { text: name === "hex" ? hexDump(start) : lenient.decode(start, { stream: isCut }), isCut };
    },
  };
}

function isJson(text: string): boolean {
  try {
    return typeof JSON.parse(text) === "object";
  } catch {
    return false;
  }
}

function hexDump(bytes: Uint8Array): string {
  const lines: string[] = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const row = bytes.subarray(at, at + 16);
    const letters = String.fromCharCode(...row.map((byte) => (byte < 32 || byte > 126 ? 46 : byte)));
    lines.push(`${at.toString(16).padStart(8, "0")}  ${hexOf(row).padEnd(47)}  ${letters}`);
  }
  return lines.join("\n");
}
