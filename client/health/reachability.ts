// shell: notices that no broker responds, from the requests that any broker could answer. Whatever else
// fails, a client soon sends such a request to find out why.
import type { Address } from "../../base/ports/network.ts";
import { type LoginOutage, loginOutageIn } from "../connection/login-outage.ts";
import { addressText } from "../options/connection-options.ts";
import type { HealthCheck } from "./health-watch.ts";
import { type Finding, listText, usualChecks } from "./problems.ts";

export class Reachability implements HealthCheck {
  readonly #bootstrap: readonly Address[];
  #pending = 0;
  #isUnanswered = false;
  #reason = "the request is not answered";
  #outage: LoginOutage | null = null;
  /** Since the last step. */
  #hasFailed = false;
  #hasAnswer = false;
  #isTrying = false;

  constructor(bootstrap: readonly Address[]) {
    this.#bootstrap = bootstrap;
  }

  /** A request begins. Call the result with null when it has reached a broker; later calls are ignored. */
  begin(): (error: Error | null) => void {
    let isOver = false;
    this.#pending++;
    return (error) => {
      if (isOver) return;
      isOver = true;
      this.#pending--;
      this.#reason = error?.message ?? "the request is not answered";
      this.#outage = loginOutageIn(error);
      this.#hasFailed = error !== null;
      if (error !== null) return;
      this.#hasAnswer = true;
      this.#isUnanswered = false;
    };
  }

  step(): boolean {
    this.#isTrying = this.#pending > 0 || this.#hasFailed;
    this.#isUnanswered ||= this.#isTrying && !this.#hasAnswer;
    this.#hasFailed = false;
    this.#hasAnswer = false;
    return this.#pending > 0;
  }

  findings(): Finding[] {
    if (!this.#isUnanswered) return [];
    const message =
      this.#outage === null
        ? `cannot reach the cluster at ${listText(this.#bootstrap.map(addressText))} (${this.#reason}); ` +
          "check that its brokers are running, and the options bootstrap, ssl and sasl"
        : `cannot ${this.#outage.message}; retrying until the identity provider is back`;
    return [{ code: "CLUSTER_UNREACHABLE", message, checks: usualChecks, isDormant: !this.#isTrying }];
  }
}
