// test: undoes what a test file has changed in its worker. This module is loaded once per worker.
import { vi } from "vitest";

const environment = { ...process.env };

export function restoreGlobals(): void {
  vi.useRealTimers().restoreAllMocks().unstubAllEnvs().unstubAllGlobals();
  for (const name of Object.keys(process.env)) if (!(name in environment)) delete process.env[name];
  Object.assign(process.env, environment);
}
