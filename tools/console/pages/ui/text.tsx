// Text from strangers: keys, values, headers, ids and error messages. React never parses it as
// markup. Characters that are invisible or change the writing direction are shown as their code points.
import type { ReactNode } from "react";

/** Also spaces that look like the usual one, but not the selector that ordinary emoji have. */
const hidden = /((?!\ufe0f)[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Cs}\p{DI}\u00a0\u2000-\u200a\u202f\u205f])/u;
const hiddenInLines = new RegExp(`(?![\\n\\t])${hidden.source}`, "u");
/** A value full of control characters would otherwise become millions of elements. */
const marksMax = 200;

function escaped(character: string): string {
  const short = { "\n": "\\n", "\r": "\\r", "\t": "\\t" }[character];
  const hex = character.codePointAt(0)!.toString(16);
  return short ?? (hex.length > 4 ? `\\u{${hex}}` : `\\u${hex.padStart(4, "0")}`);
}

/** For attributes, titles and SVG, which cannot hold elements. */
export function visible(text: string, isMultiline = false): string {
  const parts = text.split(isMultiline ? hiddenInLines : hidden);
  return parts.map((part, at) => (at % 2 === 0 ? part : escaped(part))).join("");
}

interface TextProps {
  readonly children: string;
  /** Keeps line breaks and tabs. */
  readonly isMultiline?: boolean;
}

export function Text({ children, isMultiline = false }: TextProps): ReactNode {
  const parts = children.split(isMultiline ? hiddenInLines : hidden);
  if (parts.length === 1 || parts.length > 2 * marksMax) return <bdi>{visible(children, isMultiline)}</bdi>;
  const marked = parts.map((part, at) =>
    at % 2 === 0 ? (
      part
    ) : (
      // biome-ignore lint/suspicious/noArrayIndexKey: the parts have no other identity.
      <span key={at} className="control">
        {escaped(part)}
      </span>
    ),
  );
  return <bdi>{marked}</bdi>;
}
