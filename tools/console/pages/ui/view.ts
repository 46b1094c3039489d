// The current view, kept after the `#` of the URL: a page and its parameters, as in
// `#/topic?name=orders&tab=settings`. So every view has a link, also under a path prefix.
import { useMemo, useSyncExternalStore } from "react";

export type Parameters = Readonly<Record<string, string | number | null | undefined>>;

export interface View {
  /** Empty for the overview. */
  readonly page: string;
  readonly parameters: URLSearchParams;
}

/** Parameters that are null or undefined are left out. */
export function href(page: string, parameters: Parameters = {}): string {
  const given = Object.entries(parameters).filter(([, value]) => value !== null && value !== undefined);
  const search = new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString();
  return `#/${page}${search === "" ? "" : `?${search}`}`;
}

function parse(hash: string): View {
  const [, page = "", search = ""] = /^#\/([^?]*)\??(.*)$/s.exec(hash) ?? [];
  return { page, parameters: new URLSearchParams(search) };
}

function subscribe(onChange: () => void): () => void {
  addEventListener("hashchange", onChange);
  return () => removeEventListener("hashchange", onChange);
}

export function useView(): View {
  const hash = useSyncExternalStore(subscribe, () => location.hash);
  return useMemo(() => parse(hash), [hash]);
}

export function navigate(page: string, parameters?: Parameters): void {
  location.hash = href(page, parameters);
}

/** Changes some parameters of the current view. Only with `isNewEntry` does Back undo it. */
export function setParameters(changes: Parameters, { isNewEntry = false } = {}): void {
  const { page, parameters } = parse(location.hash);
  const link = href(page, { ...Object.fromEntries(parameters), ...changes });
  history[isNewEntry ? "pushState" : "replaceState"](null, "", link);
  dispatchEvent(new HashChangeEvent("hashchange"));
}

/** Like `useState`, for a filter that belongs in the URL. */
export function useParameter(name: string, usual = ""): [string, (value: string) => void] {
  const value = useView().parameters.get(name) ?? usual;
  return [value, (next) => setParameters({ [name]: next === usual ? null : next })];
}
