// core: keeps something that was derived from an option, such as a token, for as long as the option's object
// lives. All connections and clients that were given the same object share it.
import type { ClientEnv } from "../../base/ports/env.ts";

export class OptionCache<T> {
  readonly #byEnv = new WeakMap<ClientEnv, WeakMap<object, T>>();

  get(env: ClientEnv, option: object): T | undefined {
    return this.#byEnv.get(env)?.get(option);
  }

  set(env: ClientEnv, option: object, value: T): void {
    this.#byEnv.set(env, (this.#byEnv.get(env) ?? new WeakMap()).set(option, value));
  }

  delete(env: ClientEnv, option: object): void {
    this.#byEnv.get(env)?.delete(option);
  }
}
