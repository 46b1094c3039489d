// What this console may do. The frame loads it before any page is shown.
import { createContext, use } from "react";
import type { Session } from "../../server/session.ts";

export const SessionContext = createContext<Session | null>(null);

export const useSession = (): Session => use(SessionContext)!;
