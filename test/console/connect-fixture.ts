// test: a sink for the console's tests, with a secret whose name does not give it away.
import { secret, sink, text } from "../../connect/index.ts";

/** It fails if its address is "broken", and otherwise warns. */
export const vault = sink({
  options: { address: text("Where the records go."), pin: secret("Opens the vault.") },
  open({ options, warn }) {
    if (options.address === "broken") throw new Error(`the vault refused the PIN ${options.pin}`);
    warn(`The PIN ${options.pin} is about to <b>expire</b>.`);
    return { write: async () => {} };
  },
});
