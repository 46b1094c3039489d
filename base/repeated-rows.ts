// core: the mark on a row that a connector emits again, although the row has not changed. Readers that keep
// the latest row of each key apply it, and readers of events pass over it.
//
// The header's value is `repair` if the connector corrects its copies, and `request` if a person has asked
// for the rows of a table that needs no repair.

export const repeatedHeader = "__ottla.repeated";

export type RepeatReason = "repair" | "request";

/**
 * True if a connector has emitted this row before, as `postgres-changes` does after a migration. A handler
 * that counts records or acts on them should pass over it.
 *
 * @example
 * for await (const record of consumer) if (!isRepeatedRow(record)) await charge(record.value);
 */
export function isRepeatedRow(record: { readonly headers: readonly { readonly key: string }[] }): boolean {
  return record.headers.some(({ key }) => key === repeatedHeader);
}

/** A group that understands the mark has this field in the JSON that it commits with its offsets. */
export const knowsRepeats = { repeats: 1 } as const;

export const saysItKnowsRepeats = (metadata: string): boolean => /^\{(.*,)?"repeats":1[,}]/.test(metadata);
