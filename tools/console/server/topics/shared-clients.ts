// The two clients of the topics and groups pages.
import { realClientEnv } from "../../../../base/real/client-env.ts";
import type { Admin } from "../../../../client/index.ts";
import { Survey } from "../../../operations/survey/survey.ts";
import { adminTimeouts, type ConsoleContext } from "../context.ts";

/** The next poll comes soon, so a moving coordinator is followed only briefly. */
const followMs = 500;

export class SharedClients {
  readonly survey: Survey;
  /** For changes, which can wait for a controller. */
  readonly changer: Admin;

  constructor(context: ConsoleContext) {
    const options = { ...context.options.connection, ...adminTimeouts, apiTimeoutMs: followMs };
    this.survey = new Survey(realClientEnv(), options);
    this.changer = context.newAdmin();
    context.onClose(() => this.survey.close());
  }
}
