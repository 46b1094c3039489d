// core: quotes a user's text in an error message.
export { quoted } from "../../base/quoted.ts";
