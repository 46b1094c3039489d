// core: quotes the commands that messages suggest, so that users can paste them into a shell.

/** A command line that can be typed again. Words with special characters are quoted. */
export function typedCommand(words: readonly string[]): string {
  return words.map((word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : quotedWord(word))).join(" ");
}

/** In single quotes, for sh, bash and zsh. */
export function quotedWord(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`;
}
