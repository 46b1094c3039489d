// adapter: the search as the form and the URL hold it, and as the API takes it.
import type { Condition } from "../../server/records/filter.ts";
import type { Selection } from "../../server/records/routes.ts";

export const starts = {
  newest: "Newest first",
  oldest: "Oldest first",
  time: "From a time",
  offset: "From an offset",
  live: "Follow live",
};
export const fields = { value: "Value", key: "Key", header: "Header", json: "JSON path" };
export const operators = {
  contains: "contains",
  equals: "equals",
  less: "is less than",
  greater: "is greater than",
  exists: "exists",
  matches: "matches regex",
};

export interface Draft {
  readonly from: keyof typeof starts;
  /** An offset, or a time in Unix milliseconds, so that a link means the same in every time zone. */
  readonly at: string;
  readonly partitions: string;
  readonly isCommittedOnly: boolean;
  readonly isByKeyHash: boolean;
  readonly conditions: readonly (Condition & { name: string; text: string; isHex: boolean })[];
}

export interface Query {
  readonly selection: Selection;
  readonly from: Draft["from"];
  readonly at: number | undefined;
}

export const blank = { field: "value", name: "", operator: "contains", text: "", isHex: false } as const;

const isBlank = ({ field, operator, text }: Condition): boolean =>
  field === "value" && operator === "contains" && text === "";

export const hasExactKey = ({ conditions }: Draft): boolean =>
  conditions.some(({ field, operator }) => field === "key" && operator === "equals");

export const takesHex = ({ field, operator }: Condition): boolean =>
  field !== "json" && operator !== "exists" && operator !== "matches";

function among<T extends string>(options: Record<T, string>, given: unknown): T {
  return (typeof given === "string" && Object.hasOwn(options, given) ? given : Object.keys(options)[0]) as T;
}

/** Null if the conditions in the link are damaged. */
export function draftOf(parameters: URLSearchParams): Draft | null {
  try {
    const where: unknown[][] = JSON.parse(parameters.get("where") ?? "[]");
    const conditions = where.map(([field, name, operator, text, isHex]) => ({
      field: among(fields, field),
      name: String(name),
      operator: among(operators, operator),
      text: String(text),
      isHex: isHex === 1,
    }));
    return {
      from: among(starts, parameters.get("from")),
      at: parameters.get("at") ?? "",
      partitions: parameters.get("partitions") ?? "",
      isCommittedOnly: parameters.has("committed"),
      isByKeyHash: parameters.has("hash"),
      conditions: conditions.length > 0 ? conditions : [blank],
    };
  } catch {
    return null;
  }
}

export function parametersOf(draft: Draft): Record<string, string | null> {
  const where = draft.conditions
    .filter((one) => !isBlank(one))
    .map(({ field, name, operator, text, isHex }) => [field, name, operator, text, Number(isHex)]);
  return {
    from: draft.from === "newest" ? null : draft.from,
    at: draft.at || null,
    partitions: draft.partitions || null,
    committed: draft.isCommittedOnly ? "1" : null,
    hash: draft.isByKeyHash && hasExactKey(draft) ? "1" : null,
    where: where.length > 0 ? JSON.stringify(where) : null,
  };
}

/** Returns a sentence if the draft cannot be used. */
export function queryOf(topic: string, count: number, draft: Draft): Query | string {
  const { from, isCommittedOnly } = draft;
  const isByKeyHash = draft.isByKeyHash && hasExactKey(draft);
  const needsAt = from === "time" || from === "offset";
  if (needsAt && !/^\d{1,16}$/.test(draft.at)) return `Enter the ${from} at which to start.`;
  const chosen = new Set<number>();
  for (const part of isByKeyHash ? [] : draft.partitions.split(/[\s,]+/).filter(Boolean)) {
    const [, first, last = first] = /^(\d+)(?:-(\d+))?$/.exec(part) ?? [];
    if (!(Number(first) <= Number(last) && Number(last) < count))
      return `Partitions are numbers from 0 to ${count - 1}, written like 0, 2-4.`;
    for (let partition = Number(first); partition <= Number(last); partition++) chosen.add(partition);
  }
  const conditions = draft.conditions
    .filter((one) => !isBlank(one))
    .map((one) => ({ ...one, isHex: one.isHex && takesHex(one) }));
  const partitions = chosen.size > 0 ? [...chosen] : undefined;
  const selection = { topic, partitions, isByKeyHash, isCommittedOnly, conditions };
  return { selection, from, at: needsAt ? Number(draft.at) : undefined };
}
