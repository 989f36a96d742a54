/**
 * Finds the secrets, configs, networks and images that a stack uses, but that neither its file
 * creates nor the cluster has.
 */
import type { DesiredStack } from "@/src/core/stack/convert/desired.ts";
import { standInName } from "@/src/model/networks/node_networks.ts";
import type { ObservedStack, StackPlan } from "@/src/core/stack/plan/plan.ts";
import { referencesOf } from "@/src/core/stack/plan/references.ts";
import { clusterImage, isDigest } from "@/src/model/images/cluster_image.ts";
import type { View } from "@/src/model/view.ts";
import { imageOf } from "../../images/core/spec_image.ts";

const ENGINE_NETWORKS = ["bridge", "host", "none"];

export function missingObjects(
  view: View,
  { name: stack, files, externalNetworks }: DesiredStack,
  { services }: StackPlan,
  { engineNetworks }: ObservedStack,
): string[] {
  const declared = new Set(files.map(({ kind, name }) => `${kind} ${name}`));
  const uses = services.map(({ spec }) => referencesOf(spec));
  const missingFiles = (kind: "secret" | "config"): string[] => {
    const used = new Set(uses.flatMap((use) => use[`${kind}s`]));
    return [...used]
      .filter((name) => !declared.has(`${kind} ${name}`) && !view.byName(kind, name))
      .map((name) => `the ${kind} ${name} is external and does not exist: create it first`);
  };
  const joined = new Set(uses.flatMap(({ networks }) => networks));
  const exists = (name: string): boolean => {
    if (ENGINE_NETWORKS.includes(name) || engineNetworks?.has(name)) return true;
    // The file can name a network by its id. It can also name a network of one node's engine, for
    // which the cluster has created a network of its own, a "stand-in".
    const network = view.get("network", name) ?? view.byName("network", name) ??
      view.byName("network", standInName(stack, name));
    return network !== undefined;
  };
  const missingNetworks = externalNetworks.filter((name) => joined.has(name) && !exists(name));
  return [
    ...missingFiles("secret"),
    ...missingFiles("config"),
    ...missingNetworks.map(networkRefusal),
  ];
}

const networkRefusal = (name: string): string =>
  `network "${name}" is declared as external, but does not exist: create it first with "fleet network create ${name}"`;

/**
 * Finds the new images that should be in the cluster's own registry, as after a build, but are not.
 */
export function missingImages({ services }: StackPlan, { pushed }: ObservedStack): string[] {
  return services.flatMap(({ name, spec, current }) => {
    const wanted = imageOf(spec);
    const image = clusterImage(wanted);
    if (!image || wanted === imageOf(current?.Spec)) return [];
    if (pushed?.(image.name, image.reference)) return [];
    return isDigest(image.reference)
      ? `service ${name}: the cluster does not have ${wanted}: build it again with fleet stack deploy`
      : `service ${name}: its image has not been built: use fleet stack deploy where its sources are, or take build: out of the file`;
  });
}
