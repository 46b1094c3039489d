// core: estimates from its text how many instructions an RE2 expression compiles to. The compiler writes out
// every counted repetition, so 4,000 characters can become millions of instructions before it reports a size.

const tokens = new RegExp(
  [
    /\\Q.*?(?:\\E|$)/,
    /\\[pPx]\{[^}]*\}/,
    /\\./,
    /\[\^?\]?(?:\[:\^?[a-z]+:\]|\\.|[^\]\\])*(?:\]|\\?$)/,
    /\(\?[a-zA-Z-]*\)/,
    /\{\d+(?:,\d*)?\}/,
    /./,
  ]
    .map(({ source }) => source)
    .join("|"),
  "gs",
);

/** The characters, classes and operators of the expression, each as often as it is repeated. */
export function expandedSize(regex: string): number {
  const outer: number[] = [];
  let size = 0;
  /** The size of the item that a repetition at this position would repeat. */
  let last = 0;
  for (const [token] of regex.matchAll(tokens)) {
    if (token === "(") {
      outer.push(size);
      size = 0;
    } else if (token === ")") {
      last = size + 1;
      size = (outer.pop() ?? 0) + last;
    } else if (/^\{\d/.test(token)) {
      const times = Math.max(1, ...token.match(/\d+/g)!.map(Number));
      size += last * (times - 1);
      last *= times;
    } else {
      size += token.startsWith("\\Q") ? token.length : 1;
      // These tokens add nothing that a repetition could repeat.
      if (!/^(?:[*+?]|\(\?.*|\\Q\\E)$/.test(token)) last = 1;
    }
  }
  return outer.reduce((sum, one) => sum + one, size);
}
