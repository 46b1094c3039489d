// test: adds a connection option that no code knows by name, and records whether each connection receives it.
// Code that passes this check also passes on any real option that is added to `connectionRules`.
import { vi } from "vitest";
import { Connection } from "../../../client/connection/connection.ts";
import { connectionRules } from "../../../client/options/connection-options.ts";
import { anyText } from "../../../client/options/read-options.ts";

export interface ConnectionProbe extends Disposable {
  /** Spread this into the options under test, next to `bootstrap`. */
  readonly option: object;
  /** The client id of each connection that was opened with the option. */
  readonly reached: readonly string[];
  /** The client id of each connection that was opened without it. */
  readonly missed: readonly string[];
}

/** Changes the whole process until it is disposed, so it must not be used in a concurrent test. */
export function probeConnections(): ConnectionProbe {
  const reached: string[] = [];
  const missed: string[] = [];
  Reflect.set(connectionRules, "probe", anyText(""));
  const open = Connection.open;
  const spy = vi.spyOn(Connection, "open").mockImplementation((env, address, settings) => {
    (Reflect.get(settings, "probe") === "set" ? reached : missed).push(settings.clientId);
    return open(env, address, settings);
  });
  return {
    option: { probe: "set" },
    reached,
    missed,
    [Symbol.dispose]() {
      spy.mockRestore();
      Reflect.deleteProperty(connectionRules, "probe");
    },
  };
}
