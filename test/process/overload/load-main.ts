// test: runs one load until it is killed, or its parent ends. The arguments are KIND BOOTSTRAP TOPIC.
import { loads } from "./loads.ts";

const [kind, bootstrap, topic] = process.argv.slice(2) as [string, string, string];
process.once("disconnect", () => process.exit(1));
await loads[kind]!.run(bootstrap, topic);
