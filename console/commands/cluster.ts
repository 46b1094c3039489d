// core: the commands that the overview and the brokers' pages show.
import type { OttlaCommand } from "./ottla-command.ts";

export const electLeadersCommand: OttlaCommand = { name: ["cluster", "elect-leaders"] };
