// adapter: the list of applications, which the Streams page and the overview share.
import type { ConsoleContext } from "../context.ts";
import { Source } from "../source.ts";
import { type ApplicationList, Applications } from "./applications.ts";
import { Progress } from "./progress.ts";

export class StreamsState {
  readonly progress = new Progress();
  readonly list: Source<ApplicationList>;

  constructor({ admin }: ConsoleContext) {
    const applications = new Applications(admin, this.progress);
    this.list = new Source(() => applications.list());
  }
}
