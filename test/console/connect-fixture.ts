// test: a sink for the console's tests, with a secret whose name does not give it away.
import { secret, sink, text } from "../../connect/index.ts";

/** It fails if its address is "broken", and otherwise warns. If it is "leaky", it also raises a flag. */
export const vault = sink({
  options: { address: text("Where the records go."), pin: secret("Opens the vault.") },
  open({ options, warn, flags }) {
    if (options.address === "broken") throw new Error(`the vault refused the PIN ${options.pin}`);
    warn(`The PIN ${options.pin} is about to <b>expire</b>.`);
    if (options.address === "leaky")
      flags.raise({
        id: "leak:shelf <b>2</b>",
        problem: `Shelf 2 of the vault with the PIN ${options.pin} has lost three records.`,
      });
    return { write: async () => {} };
  },
});
