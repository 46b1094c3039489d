// test: the prompt for a new password.
import { PassThrough } from "node:stream";
import { afterEach, expect, it, vi } from "vitest";
import { newPassword } from "./new-password.ts";

afterEach(() => vi.restoreAllMocks());

function type(keys: string) {
  const terminal = Object.assign(new PassThrough(), { isTTY: true, setRawMode: vi.fn() });
  vi.spyOn(process, "stdin", "get").mockReturnValue(terminal as unknown as typeof process.stdin);
  const writes = [process.stdout, process.stderr].map((stream) =>
    vi.spyOn(stream, "write").mockReturnValue(true),
  );
  const result = newPassword({ askPassword: true });
  terminal.write(keys);
  return {
    result,
    terminal,
    shown: () => writes.flatMap(({ mock }) => mock.calls.map(([text]) => text)).join(""),
  };
}

it("asks twice, shows nothing that is typed, and restores the terminal", async () => {
  const { result, terminal, shown } = type("secrex\u007ft\rsecret\r");
  expect(await result).toEqual({ password: "secret", isGenerated: false });
  expect(shown()).toBe("New password: \nRepeat it: \n");
  expect(terminal.setRawMode.mock.calls).toEqual([[true], [false]]);
});

it.each([
  ["one\rtwo\r", "the passwords differ"],
  ["\r\r", "the password is empty"],
  ["one\u0003", "no password was typed"],
  ["\u0004", "no password was typed"],
])("refuses the keys %j", async (keys, message) => {
  await expect(type(keys).result).rejects.toThrow(message);
});
