// test: what happened in one scenario: its steps, the features that occurred, and the first broken rule.

export interface Violation {
  readonly rule: string;
  readonly text: string;
}

export class History {
  readonly lines: string[] = [];
  readonly features = new Set<string>();
  violation: Violation | null = null;
  readonly nowMs: () => number;

  constructor(nowMs: () => number) {
    this.nowMs = nowMs;
  }

  note(who: string, text: string): void {
    if (this.violation !== null) return;
    this.lines.push(`${this.nowMs().toFixed(1).padStart(9)} ${who.padEnd(8)} ${text}`);
  }

  saw(...features: string[]): void {
    for (const feature of features) this.features.add(feature);
  }

  fail(rule: string, text: string): void {
    this.note("VIOLATED", `${rule}: ${text}`);
    this.violation ??= { rule, text };
  }
}
