// test: messages name commands in the form that works in the user's shell.
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { expect, it } from "vitest";
import { ottlaCommand } from "./ottla-command.ts";

it("a command to type starts with npx where ottla is not installed globally", () => {
  const folder = mkdtempSync(join(tmpdir(), "ottla-path-"));
  try {
    const PATH = ["", join(folder, "none"), folder].join(delimiter);
    expect(ottlaCommand("topic list", { PATH })).toBe("npx ottla topic list");
    writeFileSync(join(folder, "ottla"), "");
    expect(ottlaCommand("topic list", { PATH })).toBe("ottla topic list");
    const underNpm = { PATH, npm_config_user_agent: "npm/11" };
    expect(ottlaCommand("topic list", underNpm)).toBe("npx ottla topic list");
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
});
