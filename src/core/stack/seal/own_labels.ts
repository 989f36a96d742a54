/**
 * The labels of a clone's services. Only programs outside a container read its labels: proxies,
 * Watchtower, schedulers, backup tools. So a clone keeps only those that make fleet run it.
 */
import { filterValues } from "../../../base/records.ts";
import { isOwnLabel } from "../../../model/labels/own_labels.ts";

type Labels = Readonly<Record<string, string>>;

/** fleet's labels that bring visitors, start runs, name the container, or follow a repository. */
const ATTRACTING =
  /^(io\.)?fleet\.(domain|schedule|source|open|ports|container-name|repo|avoid|volumes\.shared)(\.|$)/;

/** These programs act on every container that does not say no. */
export const OPT_OUTS: Labels = {
  "traefik.enable": "false",
  "com.centurylinklabs.watchtower.enable": "false",
};

/** nginx-proxy and its companion for certificates read these variables in place of labels. */
const PROXY_VARIABLES = /^(VIRTUAL_HOST(_MULTIPORTS)?|LETSENCRYPT_HOST)(=|$)/;

export const attractsVisitors = (variable: string): boolean => PROXY_VARIABLES.test(variable);

export function keptLabels(labels: Labels = {}): Record<string, string> {
  return filterValues(
    labels,
    (_, name) =>
      name.startsWith("com.docker.stack.") || (isOwnLabel(name) && !ATTRACTING.test(name)),
  );
}
