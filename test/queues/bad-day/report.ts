// test: collects the results as a Markdown table with one column per system. Progress goes to stderr.
import type { System } from "./systems.ts";

export class Report {
  readonly #systems: readonly System[];
  readonly #rows: Map<string, Map<System, string>>;
  readonly #notes: string[] = [];
  hasProblems = false;

  /** `titles` fixes the order of rows whose results arrive in any order. */
  constructor(systems: readonly System[], titles: readonly string[]) {
    this.#systems = systems;
    this.#rows = new Map(titles.map((title) => [title, new Map()]));
  }

  progress(text: string): void {
    console.error(`${process.uptime().toFixed(0).padStart(4)} s  ${text}`);
  }

  set(title: string, system: System, cell: string): void {
    this.#rows.set(title, (this.#rows.get(title) ?? new Map()).set(system, cell));
    this.progress(`${title}, ${system.name}: ${cell}`);
  }

  /** The measurement itself has failed. */
  fail(title: string, system: System, error: unknown): void {
    this.set(title, system, "**failed**");
    this.problem(`${title}, ${system.name}: ${error}`);
  }

  problem(text: string): void {
    this.hasProblems = true;
    this.note(text);
  }

  note(text: string): void {
    this.#notes.push(`- ${text.replaceAll(/\s+/g, " ")}`);
    this.progress(text);
  }

  toString(): string {
    const rows = [...this.#rows].map(([title, cells]) => [
      title,
      ...this.#systems.map((one) => cells.get(one) ?? ""),
    ]);
    const head = ["With default settings", ...this.#systems.map(({ name }) => name)];
    const table = [head, head.map(() => "---"), ...rows].map((cells) => `| ${cells.join(" | ")} |`);
    const verdict = this.hasProblems
      ? []
      : ["- No job was lost: each is finished, dead, or postponed as it asked."];
    return [...table, "", ...verdict, ...this.#notes].join("\n");
  }
}
