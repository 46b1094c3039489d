// core: the commands that write and remove sample traffic.
import type { OttlaCommand } from "./ottla-command.ts";

export const trafficCommand: OttlaCommand = { name: ["demo"], operands: ["traffic"] };
export const removeTrafficCommand: OttlaCommand = { ...trafficCommand, flags: ["--remove"] };
