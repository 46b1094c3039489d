// The JSON text of an object with thousands of members, of which few change at a time.
//
// A changed member is appended, because JSON.parse takes the last of a repeated name. That copies nothing,
// and the worker stores only the end of the text again.

/** The text is rebuilt when this share of it is outdated. */
const outdatedShareMax = 0.1;

export class AppendedJson {
  readonly #members = new Map<string, string>();
  #text = "";
  #outdated = 0;

  /** Undefined deletes the member. */
  set(name: string, value: object | undefined): void {
    const old = this.#members.get(name);
    if (value === undefined) {
      if (this.#members.delete(name)) this.#text = "";
      return;
    }
    const member = `${JSON.stringify(name)}:${JSON.stringify(value)}`;
    if (member === old) return;
    this.#members.set(name, member);
    this.#outdated += old?.length ?? 0;
    this.#text = this.#outdated >= this.#text.length * outdatedShareMax ? "" : `${this.#text},${member}`;
  }

  get text(): string {
    if (this.#text === "") [this.#text, this.#outdated] = [[...this.#members.values()].join(), 0];
    return `{${this.#text}}`;
  }
}
