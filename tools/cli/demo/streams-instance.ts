// An instance of the demo's application, in a process of its own: BOOTSTRAP STATE-FOLDER.
import { Streams } from "../../../streams/index.ts";
import { applicationId, defineDelays } from "./delays-application.ts";

const app = new Streams(applicationId);
defineDelays(app);
await app.run({
  bootstrap: process.argv[2]!,
  stateFolder: process.argv[3]!,
  guarantee: "exactlyOnce",
  sessionTimeoutMs: 6_000,
});
