// core: finds settings of the authorizer that do not fit together.
import { standardAuthorizer } from "./authorizer-settings.ts";
import { ConfigError } from "./setting-types.ts";
import type { ConfigValues } from "./values.ts";

/** Adds to `values.warnings`. Throws ConfigError. */
export function checkAuthorizerSettings(values: ConfigValues): void {
  if (values.need("authorizer.class.name")) {
    if (values.need("super.users").length === 0 && !values.need("allow.everyone.if.no.acl.found"))
      values.warnings.push("super.users is empty, so only an existing ACL can allow anyone to manage ACLs");
    return;
  }
  const remedy = `set authorizer.class.name=${standardAuthorizer}`;
  if (values.isSet("ottla.authorizer.mode"))
    throw new ConfigError(`ottla.authorizer.mode needs an authorizer; ${remedy}`);
  if (values.isSet("super.users") || values.isSet("allow.everyone.if.no.acl.found"))
    values.warnings.push(`there is no authorizer, so every client may do everything; ${remedy}`);
}
