import { FleetError } from "../../base/errors.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import { PACKED_LABEL } from "../../model/project_files/packed_files.ts";
import { VERSION_LABEL } from "../../model/stacks/stack_version.ts";
import { TAKEOVER_LABEL } from "../../model/stacks/compose_labels.ts";
import type { View } from "../../model/view.ts";
import { deployersReachHosts, hostAccessOf } from "./host_access.ts";
import { stackOf } from "./uses.ts";
import { isNameOf, longerStack } from "./other_stacks.ts";
import type { Person } from "../../model/access/person.ts";
import { PROXY_NAME } from "../../model/domains/proxy_folder.ts";

type Labels = Readonly<Record<string, string>> | undefined;
type Named = { readonly Name?: string; readonly Labels?: Labels };

/**
 * Checks that the name of a new service, secret, config or network begins with its stack's name.
 * Deployments look these objects up by name. Without this check, a person could plant an object
 * under a name that another stack uses. With `view`, the name must not fit a longer stack either.
 * @throws FleetError forbidden
 */
export function checkName(person: Person, { Name = "", Labels }: Named, kind: string, view?: View) {
  const { name, stacks } = person;
  const stack = stackOf(Labels);
  const taken = (owner: string) =>
    new FleetError(
      "forbidden",
      `the name ${Name} belongs to ${owner}: choose another name for the ${kind}`,
    );
  if (Name.toLowerCase() === PROXY_NAME) {
    throw taken("fleet");
  }
  if (stacks === undefined || stacks.includes("*")) return;
  if (!isNameOf(stack, Name)) {
    throw new FleetError(
      "forbidden",
      `${name} may only create a ${kind} under a name of its stack: call it ${stack}_${
        Name || "NAME"
      }, or ask an administrator`,
    );
  }
  const owner = view && longerStack(view, person, { stack, name: Name });
  if (owner) throw taken(`the stack ${owner}`);
}

/**
 * An administrator's next deployment trusts the record of a takeover, and the history and the
 * files of versions.
 * @throws FleetError forbidden if the object is, or would become, one of these
 */
export function checkNotKept({ name }: Person, ...labels: Labels[]): void {
  const has = (label: string) => labels.some((each) => each?.[label] !== undefined);
  if (has(TAKEOVER_LABEL)) {
    throw new FleetError(
      "forbidden",
      `${name} may not write the record of a takeover from Docker Compose: ask an administrator`,
    );
  }
  if (![VERSION_LABEL, PACKED_LABEL].some(has)) return;
  throw new FleetError(
    "forbidden",
    `${name} may not change a compose file that the cluster keeps, or its variables and files: deploy a new one`,
  );
}

/**
 * Refuses to change a secret or config if it is used by a service with host access. Such a service
 * may execute the content, so the change could give the person root rights.
 * @throws FleetError forbidden
 */
export function checkReaders(
  view: View,
  person: Person,
  kind: "secret" | "config",
  id: string,
): void {
  if (deployersReachHosts(view, person)) return;
  for (const { Spec } of view.all("service")) {
    const access = reads(Spec, kind, id) ? hostAccessOf(view, Spec) : undefined;
    if (access === undefined) continue;
    throw new FleetError(
      "forbidden",
      `${Spec.Name} uses this ${kind} and has ${access}, which amounts to root: ` +
        `only administrators may change it, and not ${person.name}`,
    );
  }
}

function reads({ TaskTemplate }: ServiceSpec, kind: "secret" | "config", id: string): boolean {
  const { Secrets = [], Configs = [], Privileges } = TaskTemplate?.ContainerSpec ?? {};
  return kind === "secret"
    ? Secrets.some(({ SecretID }) => SecretID === id)
    : Configs.some(({ ConfigID }) => ConfigID === id) || Privileges?.CredentialSpec?.Config === id;
}
