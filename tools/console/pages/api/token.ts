// The token that the API asks for. It arrives after the `#` of the printed link, which browsers send
// to no server. It is not a cookie, because all ports of a host would share that.
import { store, stored } from "./stored.ts";

export const currentToken = (): string => stored("token") ?? "";

/** Accepts the token or the whole link. */
export function saveToken(text: string): void {
  store("token", text.replace(/^.*#token=/, "").replace(/[^!-~]/g, ""));
}

/** Stores the token of the address bar and removes it from there. Returns whether there was one. */
export function takeTokenFromLink(): boolean {
  if (!location.hash.startsWith("#token=")) return false;
  saveToken(location.hash);
  history.replaceState(null, "", "#/");
  return true;
}
