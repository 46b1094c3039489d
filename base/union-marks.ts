// core: remembers which branch of a union a decoded value came from, where the value itself does not show it.
//
// Marks are kept beside the values, so that validators, deep equality and logs never see them. A copy has
// none unless it is made with `withMarksOf`.

/** By field, key or index. A mark holds only as long as the item has the value that was read. */
export type ItemMarks = Map<string | number, { readonly branch: string; readonly value: unknown }>;

export interface Marks {
  /** The branch of the object itself. */
  own?: string;
  /** The branches of the primitives in it. */
  items?: ItemMarks;
  /** The bytes that a whole value was read from, if Streams may have to store those instead. */
  origin?: Uint8Array;
}

/** Null until the first mark, so that most programs never look one up. */
let marksByValue: WeakMap<object, Marks> | null = null;
/** Null unless an encoder from `encoderFor` is running. */
let encodedPart: "key" | "value" | null = null;

export function marksOf(value: object): Readonly<Marks> | undefined {
  return encodedPart === "key" ? undefined : marksByValue?.get(value);
}

export function ensureMarks(value: object): Marks {
  marksByValue ??= new WeakMap();
  let marks = marksByValue.get(value);
  if (marks === undefined) marksByValue.set(value, (marks = {}));
  return marks;
}

/** Returns `copy`. */
export function withMarksOf<T extends object>(original: object, copy: T): T {
  const marks = marksOf(original);
  if (marks !== undefined) marksByValue!.set(copy, marks);
  return copy;
}

/**
 * Equal keys must have equal bytes, so their marks are ignored. The outermost encoder decides, because
 * Streams may store values with the codec of a topic's keys.
 */
export function encoderFor<In, Out>(part: "key" | "value", encode: (value: In) => Out): (value: In) => Out {
  return (value) => {
    const outer = encodedPart;
    encodedPart ??= part;
    try {
      return encode(value);
    } finally {
      encodedPart = outer;
    }
  };
}
