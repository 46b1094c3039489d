// shell: the remote store for one life of a broker. At its end, calls are aborted and never settle.
import type { ObjectStore } from "../../base/ports/object-store.ts";
import type { BrokerLife } from "./broker-life.ts";
import { gateOf } from "./gated-disk.ts";

type OpenStore = (url: string) => Promise<ObjectStore>;

export function gatedOpenStore(open: OpenStore, life: BrokerLife): OpenStore {
  const ended = new AbortController();
  life.onEnd(() => ended.abort());
  const { checked, awaited } = gateOf(life);
  const until = (signal?: AbortSignal): AbortSignal =>
    signal === undefined ? ended.signal : AbortSignal.any([signal, ended.signal]);
  const gated = (inner: ObjectStore): ObjectStore => {
    life.onEnd(() => inner.close());
    return {
      url: inner.url,
      put: checked((key, parts, signal) => awaited(inner.put(key, parts, until(signal)))),
      get: checked((key, signal) => awaited(inner.get(key, until(signal)))),
      getRange: checked((key, range, signal) => awaited(inner.getRange(key, range, until(signal)))),
      list: checked((query, signal) => awaited(inner.list(query, until(signal)))),
      delete: checked((keys, signal) => awaited(inner.delete(keys, until(signal)))),
      close: () => inner.close(),
    };
  };
  return checked((url) => awaited(open(url).then(gated)));
}
