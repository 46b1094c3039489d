// test: runs the calls of clients for Node in this process, and keeps their group members like the programs
// of other languages do.
import { type Calls, FailedCall, type ForeignClient, type MemberState } from "./foreign-client.ts";

export interface OwnMember {
  partitions: () => readonly number[];
  readonly values: string[];
  failure: string | null;
}

type Implementation<Call extends keyof Calls> = (
  args: Calls[Call][0],
) => Promise<Calls[Call][1] extends null ? void : Calls[Call][1]>;

/** The calls that a client implements. `join` returns the function that makes the member leave. */
export type ImplementedCalls = {
  readonly [Call in Exclude<keyof Calls, "join" | "members" | "leave">]?: Implementation<Call>;
} & { join(args: Calls["join"][0], member: OwnMember): Promise<() => Promise<unknown>> };

export class NodeClient implements ForeignClient {
  readonly #calls: ImplementedCalls;
  readonly #nameOf: (error: unknown) => string | undefined;
  readonly #close: () => Promise<unknown>;
  readonly #members = new Map<string, { state: OwnMember; leave: Promise<() => Promise<unknown>> }>();

  /** `nameOf` returns Kafka's name of an error. */
  constructor(
    calls: ImplementedCalls,
    nameOf: (error: unknown) => string | undefined,
    close: () => Promise<unknown>,
  ) {
    this.#calls = calls;
    this.#nameOf = nameOf;
    this.#close = close;
  }

  async request<Call extends keyof Calls>(call: Call, args: Calls[Call][0]): Promise<Calls[Call][1]> {
    try {
      return (await this.#run(call, args)) as Calls[Call][1];
    } catch (error) {
      const name = error instanceof FailedCall ? undefined : this.#nameOf(error);
      throw name === undefined ? error : new FailedCall(`${name}: ${error}`, { cause: error });
    }
  }

  async #run(call: keyof Calls, args: object): Promise<unknown> {
    switch (call) {
      case "join": {
        const state: OwnMember = { partitions: () => [], values: [], failure: null };
        const joinArgs = args as Calls["join"][0];
        const leave = this.#calls.join(joinArgs, state);
        // Do not wait: a join can depend on other members.
        leave.catch((error: unknown) => {
          state.failure = String(error);
        });
        this.#members.set(joinArgs.member, { state, leave });
        return null;
      }
      case "members":
        return Object.fromEntries([...this.#members].map(([name, { state }]) => [name, stateOf(state)]));
      case "leave": {
        const { member } = args as Calls["leave"][0];
        const { leave } = this.#members.get(member)!;
        this.#members.delete(member);
        await (await leave)();
        return null;
      }
      default: {
        const implementation = this.#calls[call];
        if (implementation === undefined) throw new Error(`this client has no "${call}"`);
        return await implementation(args as never);
      }
    }
  }

  async stop(): Promise<void> {
    for (const { leave } of this.#members.values()) await (await leave)().catch(() => {});
    await this.#close();
  }
}

function stateOf({ partitions, values, failure }: OwnMember): MemberState {
  return { partitions: [...partitions()].sort(), values: [...values], failure };
}
