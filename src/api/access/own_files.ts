import { FleetError } from "../../base/errors.ts";
import type { ServiceSpec } from "../../model/service_spec.ts";
import { AUTHOR_LABEL, VERSION_LABEL } from "../../model/stack_version.ts";
import { TAKEOVER_LABEL } from "../../model/compose_labels.ts";
import type { View } from "../../model/view.ts";
import { keptName } from "../stacks/kept_name.ts";
import { deployersReachHosts, hostAccessOf } from "./host_access.ts";
import { stackOf } from "./uses.ts";
import { coversStack } from "../../model/person.ts";
import type { Person } from "../../model/person.ts";
import { PROXY_NAME } from "../../model/proxy_folder.ts";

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
  if (kind === "config" && isKept(Labels) && Name.startsWith(`${keptName(stack)}.`)) return;
  if (!isNameOf(stack, Name)) {
    throw new FleetError(
      "forbidden",
      `${name} may only create a ${kind} under a name of its stack: call it ${stack}_${
        Name || "NAME"
      }, or ask an administrator`,
    );
  }
  // `shop_eu_db` fits the stacks `shop` and `shop_eu`. The longer name wins.
  for (const { Spec } of view?.all("service") ?? []) {
    const other = stackOf(Spec.Labels);
    if (other.length <= stack.length || coversStack(person, other)) continue;
    if (isNameOf(other.toLowerCase(), Name.toLowerCase())) throw taken(`the stack ${other}`);
  }
}

const isNameOf = (stack: string, name: string): boolean =>
  name.startsWith(`${stack}_`) || name.startsWith(`${stack}.`);

/**
 * The cluster keeps the compose file of each deployment as a config. Checks that the author label
 * of such a config names this person, because administrators rely on that label.
 * @throws FleetError forbidden
 */
export function checkAuthor({ name }: Person, { Labels }: Named): void {
  checkNoTakeover(name, [Labels]);
  if (!isKept(Labels)) return;
  const author = Labels?.[AUTHOR_LABEL] ?? "";
  if (author === name || author.startsWith(`${name} (`)) return;
  throw new FleetError(
    "forbidden",
    `${name} may not keep a compose file in the name of ${
      author || "nobody"
    }: leave out the label ${AUTHOR_LABEL}`,
  );
}

/**
 * @throws FleetError forbidden if the config is, or would become, the stored compose file of a
 * deployment
 */
export function checkNotKept({ name }: Person, ...labels: Labels[]): void {
  checkNoTakeover(name, labels);
  if (!labels.some(isKept)) return;
  throw new FleetError(
    "forbidden",
    `${name} may not change a compose file that the cluster keeps: deploy a new one`,
  );
}

/** An administrator's next deployment mounts the volumes that such a record names. */
function checkNoTakeover(person: string, labels: readonly Labels[]): void {
  if (labels.every((each) => each?.[TAKEOVER_LABEL] === undefined)) return;
  throw new FleetError(
    "forbidden",
    `${person} may not write the record of a takeover from Docker Compose: ask an administrator`,
  );
}

const isKept = (labels: Labels): boolean =>
  labels?.[VERSION_LABEL] !== undefined || labels?.[AUTHOR_LABEL] !== undefined;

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
  if (deployersReachHosts(view)) return;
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
