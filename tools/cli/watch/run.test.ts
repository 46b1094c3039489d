// test: the terminal is restored at the end, and keys end the watch.
import { EventEmitter } from "node:events";
import type { ReadStream, WriteStream } from "node:tty";
import { describe, expect, it } from "vitest";
import { Terminal } from "./run.ts";

function setUp() {
  const written: string[] = [];
  const output = Object.assign(new EventEmitter(), {
    columns: 100,
    rows: 30,
    writableNeedDrain: false,
    write: (text: string) => void written.push(text),
  });
  const modes: boolean[] = [];
  const input = Object.assign(new EventEmitter(), {
    setRawMode: (isRaw: boolean) => void modes.push(isRaw),
    setEncoding: () => {},
    resume: () => {},
    pause: () => {},
  });
  const terminal = new Terminal(output as unknown as WriteStream, input as unknown as ReadStream);
  const seen: string[] = [];
  terminal.open({ quit: () => void seen.push("quit"), resize: () => void seen.push("resize") });
  return { terminal, output, input, written, modes, seen };
}

describe("the terminal", () => {
  it("shows frames on the alternate screen, and gives the other one back once", () => {
    const { terminal, written, modes } = setUp();
    expect(written).toEqual(["\u001b[?1049h\u001b[?25l"]);
    terminal.draw(["one", "two"]);
    expect(written.at(-1)).toContain("\u001b[Hone\u001b[K\r\ntwo\u001b[K");
    terminal.restore();
    terminal.restore();
    expect(written.filter((text) => text.includes("?1049l"))).toEqual(["\u001b[?25h\u001b[?1049l"]);
    expect(modes).toEqual([true, false]);
    terminal.draw(["three"]);
    expect(written.at(-1)).not.toContain("three");
  });

  it("is restored when the process ends in whatever way, and not after that", () => {
    const before = process.listenerCount("exit");
    const { terminal, written } = setUp();
    expect(process.listenerCount("exit")).toBe(before + 1);
    (process.listeners("exit").at(-1) as () => void)();
    expect(written.at(-1)).toContain("?1049l");
    terminal.restore();
    expect(process.listenerCount("exit")).toBe(before);
  });

  it("draws again at another size, and ends at q and Ctrl-C", () => {
    const { terminal, output, input, seen, written } = setUp();
    output.columns = 80;
    output.emit("resize");
    expect(terminal.size).toEqual({ width: 80, height: 30 });
    for (const keys of ["x", "q", "\u0003"]) input.emit("data", keys);
    expect(seen).toEqual(["resize", "quit", "quit"]);
    // A terminal that cannot take more output gets no further frame.
    output.writableNeedDrain = true;
    const count = written.length;
    terminal.draw(["one"]);
    expect(written).toHaveLength(count);
    terminal.restore();
  });
});
