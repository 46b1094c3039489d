// test: a process with one instance of each case's application, on default settings:
// CHECKOUT BOOTSTRAP FOLDER PREFIX. It keeps sending its parent the number of running tasks of each case.
import { join } from "node:path";
import { importFrom } from "../../queues/bad-day/job.ts";
import { cases, defineCase, prefixOf } from "./cases.ts";

const [root, bootstrap, folder, run] = process.argv.slice(2) as [string, string, string, string];
const client = await importFrom<typeof import("../../../client/index.ts")>(root, "client/index.ts");
const { Streams } = await importFrom<typeof import("../../../streams/index.ts")>(root, "streams/index.ts");

process.on("disconnect", () => process.exit());
const starting = cases.map(async (name) => {
  const prefix = prefixOf(run, name);
  const app = new Streams(`${prefix}app`);
  defineCase(app, name, client, prefix);
  return await app.start({ bootstrap, stateFolder: join(folder, prefix) });
});
const running = await Promise.all(starting);
const counts = () => running.map((each) => each.tasks().filter(({ isRestoring }) => !isRestoring).length);
setInterval(() => process.send!(counts()), 200);
