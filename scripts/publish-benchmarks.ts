// Starts `npm run bench:publish`, which works only in a clone.
import { publishCommand } from "../tools/cli/bench/publish/command.ts";

await publishCommand.parseAsync();
