// Turns the content of a terminal, as `tmux capture-pane -e -p` writes it, into an SVG picture:
//
//   tmux capture-pane -e -p -t watch | node scripts/terminal-picture.ts "a title" > docs/pictures/watch.svg
import { readFileSync } from "node:fs";

const cell = { width: 8.4, height: 18 };
const margin = 12;
const background = "#1e1e1e";
const plain = "#d4d4d4";
/** Colors of SGR 30 to 37, then 90 to 97. */
const palette = ["#000000", "#f44747", "#6cc26c", "#e0c04c", "#5c9ddb", "#c678dd", "#4ec9d0", plain];
const bright = ["#808080", "#ff6b6b", "#8ce08c", "#ffe070", "#8cc0ff", "#e6a0ff", "#7ee8ee", "#ffffff"];

interface TextStyle {
  colour: string;
  isBold: boolean;
  isDim: boolean;
  isReversed: boolean;
}

function styleAfter(before: TextStyle, codes: string): TextStyle {
  let style = { ...before };
  for (const code of codes.split(";").map(Number)) {
    if (code === 0) style = { colour: plain, isBold: false, isDim: false, isReversed: false };
    else if (code === 1) style.isBold = true;
    else if (code === 2) style.isDim = true;
    else if (code === 7) style.isReversed = true;
    else if (code === 39) style.colour = plain;
    else if (code >= 30 && code <= 37) style.colour = palette[code - 30]!;
    else if (code >= 90 && code <= 97) style.colour = bright[code - 90]!;
  }
  return style;
}

function escaped(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
}

function drawn(text: string, column: number, row: number, style: TextStyle): string {
  const x = (margin + column * cell.width).toFixed(1);
  const top = margin + row * cell.height;
  const width = (text.length * cell.width).toFixed(1);
  const box = `<rect x="${x}" y="${top}" width="${width}" height="${cell.height}" fill="${style.colour}"/>`;
  const fill = style.isReversed ? background : style.colour;
  const weight = style.isBold ? ' font-weight="bold"' : "";
  const opacity = style.isDim ? ' opacity="0.6"' : "";
  const position = `x="${x}" y="${top + 13}" textLength="${width}" xml:space="preserve"`;
  const letters = `<text ${position} fill="${fill}"${weight}${opacity}>${escaped(text)}</text>`;
  return style.isReversed ? box + letters : letters;
}

const lines = readFileSync(0, "utf8").trimEnd().split("\n");
let widest = 0;
let style = styleAfter({ colour: plain, isBold: false, isDim: false, isReversed: false }, "0");
const parts = lines.flatMap((line, row) => {
  let column = 0;
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the sequences of a terminal begin with one.
  return line.split(/(\u001b\[[\d;]*m)/).flatMap((piece) => {
    // biome-ignore lint/suspicious/noControlCharactersInRegex: as above.
    const codes = /^\u001b\[([\d;]*)m$/.exec(piece)?.[1];
    if (codes !== undefined) {
      style = styleAfter(style, codes === "" ? "0" : codes);
      return [];
    }
    const at = column;
    column += piece.length;
    widest = Math.max(widest, column);
    return piece.trim() === "" && !style.isReversed ? [] : [drawn(piece, at, row, style)];
  });
});
const width = Math.ceil(2 * margin + widest * cell.width);
const height = 2 * margin + lines.length * cell.height;
process.stdout.write(
  `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" ` +
    `height="${height}" font-family="DejaVu Sans Mono, Menlo, Consolas, monospace" font-size="14">\n` +
    `<title>${escaped(process.argv[2] ?? "a terminal")}</title>\n` +
    `<rect width="${width}" height="${height}" rx="6" fill="${background}"/>\n${parts.join("\n")}\n</svg>\n`,
);
