/**
 * A service's label can list the logins that protect its domain, and an empty list lets everybody
 * in. This check refuses a list that is empty only because a variable was forgotten.
 */
import { LOGINS_LABEL } from "../../../model/domains/service_domains.ts";
import { type Lookup, substitute } from "../variables/interpolate.ts";
import type { Path } from "../yaml/yaml_source.ts";

/**
 * The error for one value of a compose file, or undefined if it is fine or is not that label.
 * `template` is the value at `path` before its variables are replaced.
 */
export function emptyLoginFault(path: Path, template: string, lookup: Lookup): string | undefined {
  const [section, , key, option, label] = path;
  if (section !== "services" || key !== "deploy" || option !== "labels") return undefined;
  // Labels are written as a list of `NAME=value`, or as a mapping.
  const isListItem = template.replace(/^io\./, "").startsWith(`${LOGINS_LABEL}=`);
  if (!isListItem && !String(label).endsWith(LOGINS_LABEL)) return undefined;
  // An empty variable is treated as unset, so that `substitute` reports it unless it has a default.
  const emptyVariables: string[] = [];
  const value = substitute(
    isListItem ? template.slice(template.indexOf("=") + 1) : template,
    (name) => lookup(name) || undefined,
    (name) => emptyVariables.push(name),
  );
  const [name] = emptyVariables;
  if (!name || value.trim() !== "") return undefined;
  return `the variable ${name} is empty, so everybody could open the app: give it a value, or write \${${name}:-} if this is meant`;
}
