// Turns plain text from the source into Markdown that GitHub and the site both show as it is.

/** Text in backticks stays code, and flags become code. */
export function prose(text: string): string {
  return text
    .replace(/\s*\n\s*/g, " ")
    .split(/(`[^`]+`)/)
    .map((part) => (part.startsWith("`") ? part : escaped(part)))
    .join("");
}

function escaped(text: string): string {
  return text
    .replace(/[\\<*[~]|(?<![a-z\d])_/gi, "\\$&")
    .replace(/(?<![\w-])--[a-z][a-z\d-]*/g, (flag) => code(flag));
}

export function code(text: string): string {
  return `\`${text}\``;
}

export function link(heading: string, page = ""): string {
  return `[${heading}](${page}#${heading.toLowerCase().replaceAll(" ", "-")})`;
}

/** The cells are Markdown. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
  return [line(head), `${"|---".repeat(head.length)}|`, ...rows.map(line)].join("\n");
}

export function fenced(info: string, text: string): string {
  return `\`\`\`${info}\n${text}\n\`\`\``;
}
