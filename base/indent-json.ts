// core: indents valid JSON. It works on the text, since parsing would round numbers, drop repeated keys and
// reorder numeric ones.

/** Stops after about `length` characters. */
export function indentJson(json: string, length: number): { text: string; isCut: boolean } {
  let text = "";
  let depth = 0;
  let isInString = false;
  let hasOpened = false;
  let at = 0;
  const newLine = (): string => `\n${"  ".repeat(depth)}`;
  for (; at < json.length && text.length < length; at++) {
    const character = json[at]!;
    if (isInString) {
      text += character === "\\" ? character + json[++at] : character;
      isInString = character !== '"';
    } else if (character > " ") {
      const closes = character === "}" || character === "]";
      if (closes) depth--;
      if (closes !== hasOpened) text += newLine();
      hasOpened = character === "{" || character === "[";
      if (hasOpened) depth++;
      isInString = character === '"';
      text += character + (character === "," ? newLine() : character === ":" ? " " : "");
    }
  }
  return { text, isCut: at < json.trimEnd().length };
}
