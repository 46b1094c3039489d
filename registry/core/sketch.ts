// core: a cheap summary of a schema's text that does not depend on which registry printed it. It takes no
// parser, so replay can index all schemas by it, and a new one is compared only with the few that share it.
import type { SchemaContent } from "./state.ts";

function hashOf(text: string, from: number, to: number): number {
  let hash = 0x811c9dc5;
  for (let at = from; at < to; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return hash ^ (hash >>> 15);
}

/** Of the last part of each name that the pattern captures. */
function sumOfNames(text: string, pattern: RegExp): number {
  let sum = 0;
  for (const [, name] of text.matchAll(pattern)) {
    sum = (sum + hashOf(name!, name!.lastIndexOf(".") + 1, name!.length)) | 0;
  }
  return sum;
}

/** Of the names of a .proto file's fields and enum values, without those of the entries of maps. */
function sumOfFields(text: string): number {
  const token = /(\w+)|\/[/*]|["'[\]=]/g;
  let sum = 0;
  let word = "";
  let brackets = 0;
  let isOption = false;
  for (let found = token.exec(text); found !== null; found = token.exec(text)) {
    const [all] = found;
    if (found[1] !== undefined) {
      word = all;
      isOption ||= brackets === 0 && (word === "option" || word === "syntax");
    } else if (all === "[" || all === "]") brackets += all === "[" ? 1 : -1;
    else if (all !== "=") token.lastIndex = endOf(text, all, token.lastIndex);
    else if (brackets === 0) {
      if (!isOption && word !== "key" && word !== "value") sum = (sum + hashOf(word, 0, word.length)) | 0;
      isOption = false;
    }
  }
  return sum;
}

/** The position after the comment or string that `opening` has begun. */
function endOf(text: string, opening: string, from: number): number {
  const closing = opening === "//" ? "\n" : opening === "/*" ? "*/" : opening;
  let at = from;
  while (at < text.length && !text.startsWith(closing, at))
    at += closing === opening && text[at] === "\\" ? 2 : 1;
  return at + closing.length;
}

export function sketchOf({ type, text }: SchemaContent, context: string): string {
  const names = type === "AVRO" ? /"name"\s*:\s*"([\w.]+)"/g : /"(\w+)"\s*:/g;
  return `${type === "PROTOBUF" ? sumOfFields(text) : sumOfNames(text, names)}${context}`;
}
