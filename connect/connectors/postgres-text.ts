// Parsers for PostgreSQL's text output of arrays and bytea, and for its type modifiers.

/** The elements as text. They are arrays themselves if there are several dimensions. */
export type TextArray = readonly (string | null | TextArray)[];

/** Parses a value such as `{1,NULL,"a \"b\""}`. Explicit bounds (`[0:2]={...}`) are dropped. */
export function parsePostgresArray(text: string, delimiter = ","): TextArray {
  let at = text.indexOf("{");
  const quotedElement = (): string => {
    const start = at + 1;
    for (at = start; at < text.length && text[at] !== '"'; at++) if (text[at] === "\\") at++;
    return text.slice(start, at++).replace(/\\(.)/gs, "$1");
  };
  const bareElement = (): string | null => {
    const start = at;
    while (at < text.length && text[at] !== delimiter && text[at] !== "}") at++;
    const element = text.slice(start, at);
    return element === "NULL" ? null : element;
  };
  const array = (): TextArray => {
    const elements: TextArray[number][] = [];
    at++;
    while (at < text.length && text[at] !== "}") {
      elements.push(text[at] === "{" ? array() : text[at] === '"' ? quotedElement() : bareElement());
      if (text[at] === delimiter) at++;
    }
    at++;
    return elements;
  };
  return array();
}

/** Requires the session setting `bytea_output=hex`. */
export function parseBytea(text: string): Uint8Array {
  return Buffer.from(text.slice(2), "hex");
}

/** The size of a numeric, from its `atttypmod`. A negative scale, which rounds to tens, adds digits. */
export function numericSize(modifier: number): { precision: number; scale: number } {
  // The scale is a signed number of 11 bits.
  const scale = (((modifier - 4) & 0x7ff) ^ 0x400) - 0x400;
  return { precision: ((modifier - 4) >> 16) - Math.min(0, scale), scale: Math.max(0, scale) };
}
