// core: collects the problems and warnings that several readers find in a configuration.
import type { Findings } from "../options.ts";

export class Report implements Findings {
  readonly problems = new Map<string, string>();
  readonly warnings = new Map<string, string>();

  add<T extends Findings>(findings: T): T {
    for (const [key, message] of findings.problems) this.problems.set(key, message);
    for (const [key, message] of findings.warnings) this.warnings.set(key, message);
    return findings;
  }

  invalid(key: string, value: unknown, expected: string): void {
    this.problems.set(key, `Invalid value ${value} for configuration ${key}: ${expected}`);
  }

  refuse(key: string, reason: string): void {
    this.problems.set(key, `${key} cannot be honoured. ${reason}`);
  }

  ignore(key: string, reason: string): void {
    this.warnings.set(key, `${key} has no effect. ${reason}`);
  }
}
