// core: the table of the settings that give a cluster its first SCRAM user.
import { password, setting, string } from "./setting-types.ts";

export const bootstrapUserSettings = [
  setting(
    "ottla.bootstrap.user",
    string,
    null,
    "A SCRAM user that the active controller creates, once in a cluster's life. Set it on all controllers, " +
      "and list it in super.users to make it an administrator.",
  ),
  setting(
    "ottla.bootstrap.password.file",
    string,
    null,
    "A file with the first password of ottla.bootstrap.user. A final line break is ignored.",
  ),
  setting(
    "ottla.bootstrap.password",
    password,
    null,
    "The first password of ottla.bootstrap.user, instead of a file.",
  ),
] as const;
