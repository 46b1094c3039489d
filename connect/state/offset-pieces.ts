// core: the stored form of an offset with large fields, which are kept apart so that a commit need not repeat
// them.
//
// Such a field is cut into pieces of text, and one more piece lists them. Like a flag, a piece looks like the
// offset of a source partition. The offset's own record has the small fields and the id of each list. It is
// not JSON, so that a worker that knows no pieces fails the task, instead of running it without those fields.
import type { SourceOffset } from "../connector.ts";
import { jsonText, parseJson } from "../data/json-text.ts";

export const pieceField = "ottla.piece";
export const splitMark = "ottla.pieces.v1 ";

/** A list has the ids of its pieces, separated by spaces. Without `json`, the field is a string. */
export type Piece = { readonly text: string; readonly json?: true };

export interface SplitOffset {
  readonly offset: SourceOffset;
  /** The id of each large field's list. */
  readonly lists: Readonly<Record<string, string>>;
}

export const splitText = (split: SplitOffset): string => splitMark + jsonText(split);

/** If a piece is missing, the result is malformed and lacks that field. Throws if `text` is garbled. */
export function joinOffset(
  text: string,
  pieces: ReadonlyMap<string, string> = new Map(),
): { readonly offset: SourceOffset; readonly isMalformed?: true } {
  const { offset, lists } = parseJson(text.slice(splitMark.length)) as SplitOffset;
  const pieceOf = (id: string): Piece | null => JSON.parse(pieces.get(id) ?? "null");
  const fields = Object.entries(lists).flatMap(([name, id]) => {
    const list = pieceOf(id);
    const texts = list?.text.split(" ").map((each) => pieceOf(each)?.text);
    if (texts === undefined || texts.includes(undefined)) return [];
    return [[name, list!.json ? parseJson(texts.join("")) : texts.join("")]];
  });
  const isMalformed = fields.length < Object.keys(lists).length;
  return { offset: { ...offset, ...Object.fromEntries(fields) }, ...(isMalformed && { isMalformed }) };
}
