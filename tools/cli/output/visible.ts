// Makes text safe for a terminal. Control characters become visible, so that text from users and other
// machines cannot move the cursor, change colours or set a title.

// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is looked for.
const controls = /[\u0000-\u001f\u007f-\u009f\u202a-\u202e\u2066-\u2069]/g;
// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is looked for.
const controlsInText = /[\u0000-\u0008\u000b-\u001f\u007f-\u009f\u202a-\u202e\u2066-\u2069]/g;

/** For a single line, such as a table cell or a name in a message. */
export function visible(text: string): string {
  return text.replace(controls, shown);
}

/** For several lines: line ends and tabs stay. */
export function visibleText(text: string): string {
  return text.replace(controlsInText, shown);
}

/** As in a JSON string. */
function shown(character: string): string {
  const short = { "\n": "\\n", "\r": "\\r", "\t": "\\t", "\b": "\\b", "\f": "\\f" }[character];
  return short ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

/** JSON without control characters. The meaning is the same. */
export function jsonText(value: unknown, indent?: number): string {
  return safeJson(JSON.stringify(value, null, indent));
}

/** Escapes the control characters that JSON allows. */
export function safeJson(json: string): string {
  return json.replace(/[\u007f-\u009f\u202a-\u202e\u2066-\u2069]/g, shown);
}
