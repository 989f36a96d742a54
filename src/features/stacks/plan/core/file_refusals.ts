/**
 * Lists the reasons against a deployment that a comparison of its compose file with the cluster
 * shows.
 */
import { FleetError } from "@/src/base/errors.ts";
import { applicantsOf } from "@/src/core/stack/plan/policy_applicants.ts";
import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import type { ObservedStack, ServicePlan, StackPlan } from "@/src/core/stack/plan/plan.ts";
import { policyRefusal } from "@/src/model/access/host_access.ts";
import { clusterOf, type View } from "@/src/model/view.ts";
import { wholeStackPruned } from "../../request/request.model.ts";
import {
  idleStartIntervals,
  sharedContainerNames,
  unknownDependencies,
} from "./compose_mistakes.ts";
import { missingData } from "./planned_files.ts";
import type { CheckContext } from "./check_context.ts";
import { appliedPlan } from "./complete_plan.ts";
import type { PlanInput } from "./plan_input.ts";
import { vanishedFiles } from "../../project_files/core/project_folder.ts";
import { hasDeployers, untrustedFiles } from "./untrusted_files.ts";
import type { DesiredStack } from "@/src/core/stack/convert/desired.ts";
import { standInName } from "@/src/model/networks/node_networks.ts";
import { referencesOf } from "@/src/core/stack/plan/references.ts";
import { clusterImage, isDigest } from "@/src/model/images/cluster_image.ts";
import { imageOf } from "../../images/core/spec_image.ts";

const ENGINE_NETWORKS = ["bridge", "host", "none"];

/** @param takenNames sentences about names that the stack needs and another stack has */
export function fileRefusals(
  context: CheckContext,
  plan: StackPlan,
  takenNames: readonly string[],
): FleetError[] {
  const { view, input } = context;
  return [
    // Without accounts, one person has written both files, and may mean the shared names.
    ...asErrors("conflict", hasDeployers(view) ? takenNames : []),
    // The "applicants" are the services and networks that need a permission of the cluster's
    // policy.
    ...asErrors("forbidden", [policyRefusal(applicantsOf(plan), clusterOf(view)?.Policy)]),
    ...asErrors("conflict", plan.services.flatMap((service) => untrustedFiles(context, service))),
    ...asErrors("invalid", missingResources(context, plan)),
    ...asErrors("invalid", composeMistakes(context, plan)),
    ...asErrors("invalid", [pruneOfEverything(input, plan)]),
    ...asErrors("invalid", plan.services.map((service) => mountOfCheckout(input, service))),
    ...asErrors("conflict", networksOfEngine(input, plan)),
  ];
}

export function asErrors(
  kind: FleetError["kind"],
  sentences: readonly (string | undefined)[],
): FleetError[] {
  return sentences.filter((sentence) => sentence !== undefined)
    .map((sentence) => new FleetError(kind, sentence));
}

/** The secrets, configs, networks, images, volumes and files that the services use, but lack. */
function missingResources({ view, input, draft, facts }: CheckContext, plan: StackPlan): string[] {
  const { Folder, Project, DryRun } = input.request;
  const hasClientReadProject = Folder !== undefined;
  // A dry run of the command line comes before its builds.
  const isBeforeBuild = hasClientReadProject && DryRun;
  // Git has no empty folders, so a folder that a checkout lacks may be meant to be empty.
  const isPersonsFolder = hasClientReadProject && !Folder.Checkout;
  return [
    ...draft.files.flatMap((file) => missingData(file, Project !== undefined)),
    ...missingObjects(view, draft.desired, plan, draft.observed),
    ...isBeforeBuild ? [] : missingImages(plan, draft.observed),
    ...facts.volumeRefusals,
    ...isPersonsFolder ? vanishedFiles(draft.paths.binds, draft.current) : [],
  ];
}

/** The mistakes at which `docker compose up` fails too. */
function composeMistakes({ input, draft }: CheckContext, { services }: StackPlan): string[] {
  const { Selection, Run, Takeover } = input.request;
  // Only `fleet up` and Compose's commands set `Selection`. `fleet compose run` also sets `Run`.
  if (!Selection) return [];
  const mistakes: string[] = [];
  // A stack that is down has run with its file, so it comes up again.
  const isDown = draft.current !== undefined && draft.observed.services.length === 0;
  if (!Run && !isDown) {
    const { stack, parsed } = input;
    mistakes.push(...unknownDependencies(stack, parsed.file, services, Selection.Inactive));
  }
  // Only the commands of `fleet compose` set `Start`.
  if (Selection.Start !== undefined) {
    const isNewStack = !draft.current && !Takeover;
    mistakes.push(...sharedContainerNames(services), ...idleStartIntervals(services, isNewStack));
  }
  return mistakes;
}

/** The refusal for a plan that has no services, and would remove the stack's present ones. */
function pruneOfEverything({ stack, request }: PlanInput, plan: StackPlan): string | undefined {
  const removesAll = plan.services.length === 0 && appliedPlan(plan, request).gone.length > 0;
  return removesAll ? wholeStackPruned(stack) : undefined;
}

/** The files of a Git repository exist only on one manager, and only until the next commit. */
function mountOfCheckout({ request }: PlanInput, { name, spec }: ServicePlan): string | undefined {
  const root = request.Folder?.Checkout;
  if (!root) return undefined;
  const mount = mountsOf(spec).find(({ Source }) => `${Source}/`.startsWith(`${root}/`));
  if (!mount) return undefined;
  const path = mount.Source!.slice(root.length + 1) || "the repository";
  return `service ${name} mounts ${path}, which other nodes do not have: make it a config`;
}

/** New networks whose names this node's engine has already, unless a takeover removes those. */
function networksOfEngine({ localNetworks, request }: PlanInput, plan: StackPlan): string[] {
  return plan.createNetworks.map(({ Name }) => Name)
    .filter((name) => localNetworks.includes(name) && !request.Takeover?.Networks.includes(name))
    .map((name) => `network with name ${name} already exists`);
}

/**
 * Finds the secrets, configs, networks and images that a stack uses, but that neither its file
 * creates nor the cluster has.
 */
function missingObjects(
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
function missingImages({ services }: StackPlan, { pushed }: ObservedStack): string[] {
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
