// Messages suggest commands without connection flags. If such a command would reach another cluster than the
// one that the message is about, a note says so. Suggestions come from everywhere, brokers included, so they
// are recognized in the output.
import { visible } from "./visible.ts";

let note: string | null = null;

export function setAdviceNote(text: string | null): void {
  note = text;
}

/** Call it after printing a message. The note appears at most once, and not for a command with an address. */
export function noteIfAdvice(message: string): void {
  if (note === null || !/\bottla [a-z](?![^`\n]* --bootstrap )/.test(message)) return;
  process.stderr.write(`note: ${visible(note)}\n`);
  note = null;
}
