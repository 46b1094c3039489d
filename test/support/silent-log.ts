// test: a logger that discards everything.
import type { Log } from "../../base/ports/log.ts";

export const silentLog: Log = { debug() {}, info() {}, warn() {}, error() {}, child: () => silentLog };
