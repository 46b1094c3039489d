// core: why a search cannot be made.

export class FilterError extends Error {
  override readonly name = "FilterError";
  /** "invalid": the conditions are at fault. "unavailable": the search could miss records. */
  readonly kind: "invalid" | "unavailable";

  constructor(kind: FilterError["kind"], message: string) {
    super(message);
    this.kind = kind;
  }
}
