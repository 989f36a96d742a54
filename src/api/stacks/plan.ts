import { FleetError } from "../../base/errors.ts";
import type { PlannedFile } from "../../core/stack/apply_plan.ts";
import type { DesiredStack } from "../../core/stack/desired.ts";
import { checkStackName, STACK_LABEL } from "../../core/stack/naming.ts";
import { planStack, pruneProblem } from "../../core/stack/plan.ts";
import type { ObservedStack, StackPlan } from "../../core/stack/plan.ts";
import { referencesOf } from "../../core/stack/references.ts";
import { planLines } from "../../core/stack/plan_text.ts";
import { applicantsOf } from "../../core/stack/applicants.ts";
import { policyRefusal } from "../../model/host_access.ts";
import type { ServiceSpec } from "../../model/service_spec.ts";
import { isTerminal } from "../../model/task_state.ts";
import { clusterOf } from "../../model/view.ts";
import type { View } from "../../model/view.ts";
import type { Backend } from "../backend.ts";
import { serviceSpecJson } from "../projection/service.ts";
import { readStack } from "./read_stack.ts";
import type { ReadOptions } from "./read_stack.ts";
import type { StackProject } from "../../model/stack_project.ts";
import { plannedFile, withLabelStep } from "./planned_file.ts";
import { refusalsOf } from "./refusals.ts";
import { stackWarnings } from "../../core/stack/warnings.ts";
import { clusterImage, isDigest } from "../../model/cluster_image.ts";
import type { Person } from "../../model/person.ts";
import { accessFeatures } from "../access/feature.ts";
import { failedForGood } from "../../model/task_endings.ts";
import { withRestarts } from "../../core/stack/plan_restarts.ts";
import { standInName } from "../../core/stack/engine_networks.ts";
import { notRestored, withKeptData, withKeptImages } from "./restore.ts";
import { keptVersion } from "./versions.ts";
import { reportedNetworks } from "../../core/control/node_networks.ts";
import { asWritten } from "../../core/stack/pasted.ts";

/** The maximum length of a compose file, in characters. Compose files are handwritten and small. */
const MAX_FILE_CHARS = 1024 * 1024;

const ENGINE_NETWORKS = ["bridge", "host", "none"];

export interface PlanOptions extends ReadOptions {
  /** The user's account, if they have one. */
  readonly person?: Person | undefined;
}

export interface PreparedStack {
  /** The variables and files to keep with the version. */
  readonly project: StackProject | undefined;
  readonly plan: StackPlan;
  readonly files: readonly PlannedFile[];
  readonly notes: readonly string[];
  /** One message for each reason why the API cannot deploy the stack, such as a missing secret. */
  readonly missing: readonly string[];
  /** One message for each change that the logged-in user is not permitted to make. */
  readonly refused: readonly string[];
}

export interface ShownPlan {
  /** The changes, as `fleet stack deploy --dry-run` prints them. */
  readonly lines: readonly string[];
  readonly notes: readonly string[];
  readonly missing: readonly string[];
}

/**
 * A dry run: returns the changes that would result from deploying a compose file as `stack`.
 * @throws FleetError invalid, usually with line and column
 */
export async function stackPlan(
  backend: Backend,
  stack: string,
  text: string,
  { prune = false, ...options }: PlanOptions & { readonly prune?: boolean } = {},
): Promise<ShownPlan> {
  const { plan, notes, missing, refused } = await prepareStack(backend, stack, text, options);
  const problem = prune ? pruneProblem(stack, plan) ?? [] : [];
  return {
    lines: planLines(plan, prune),
    notes,
    missing: [...missing, ...refused].concat(problem),
  };
}

/**
 * Compares a compose file with the cluster. A secret or config whose file or variable is not in the
 * stack's project must already exist in the cluster.
 * @throws FleetError invalid, usually with line and column
 */
export async function prepareStack(
  backend: Backend,
  stack: string,
  text: string,
  { person, ...options }: PlanOptions = {},
): Promise<PreparedStack> {
  if (text.length > MAX_FILE_CHARS) {
    throw new FleetError("invalid", `a compose file of more than ${MAX_FILE_CHARS} characters`);
  }
  checkStackName(stack);
  const { from } = options;
  const { notes, project, packed = [], ...read } = await readStack(backend, {
    ...options,
    stack,
    text,
  });
  const desired = { ...read.desired, files: [...read.desired.files, ...packed] };
  const { value } = await backend.read((view) => {
    const version = from === undefined ? undefined : keptVersion(view, stack, from);
    const written = read.desired.files.map((file) =>
      withLabelStep(view, stack, plannedFile(view, file, person))
    );
    const files = [...version ? withKeptData(view, written, version) : written, ...packed];
    const observed = observe(view, stack, files);
    const draft = planStack(desired, observed, "changed");
    const plan = withRestarts(version ? withKeptImages(draft, observed, version) : draft);
    const missing = [
      ...files.flatMap((file) => missingData(file, options.project !== undefined)),
      ...missingObjects(view, desired),
      ...missingImages(view, plan),
    ].concat(policyRefusal(applicantsOf(plan), clusterOf(view)?.Policy) ?? []);
    const refused = person ? refusalsOf(view, person, stack, { plan, files }) : [];
    const warnings = stackWarnings(desired, plan, clusterOf(view)?.Policy);
    if (version) warnings.push(...notRestored(view, files, version));
    return { plan, files, missing, refused, warnings };
  });
  const { warnings, ...prepared } = value;
  return { ...prepared, project, notes: [...notes, ...warnings] };
}

function missingData(
  { kind, name, entry, step, data }: PlannedFile,
  hasProject: boolean,
): string[] {
  if (step !== "create" || data !== undefined || entry.driver !== undefined) return [];
  const source = entry.file ? `file ${asWritten(entry.file)}` : `variable ${entry.environment}`;
  if (hasProject) return [`the ${kind} ${name} does not exist: add the ${source} to the stack`];
  return [`the ${kind} ${name} does not exist, and its data is not in the file: create it first`];
}

/** One message for each missing object that the stack uses but does not create. */
function missingObjects(
  view: View,
  { name: stack, files, externalNetworks, services }: DesiredStack,
): string[] {
  const own = new Set(files.map(({ kind, name }) => `${kind} ${name}`));
  const uses = services.map(referencesOf);
  const names = (kind: "secret" | "config") =>
    [...new Set(uses.flatMap((use) => use[`${kind}s`]))]
      .filter((name) => !own.has(`${kind} ${name}`)).map((name) => [kind, name] as const);
  const engines = reportedNetworks(view);
  const networks = externalNetworks.filter((name) =>
    !ENGINE_NETWORKS.includes(name) && !engines.has(name) &&
    !view.byName("network", standInName(stack, name))
  )
    .map((name) => ["network", name] as const);
  return [...names("secret"), ...names("config"), ...networks]
    .filter(([kind, name]) => !view.byName(kind, name))
    .map(([kind, name]) => `the ${kind} ${name} is external and does not exist: create it first`);
}

/**
 * Returns a message for each service whose image is missing from the cluster's own registry. This
 * only concerns services that take their image from that registry, such as those with `build:`.
 */
function missingImages(view: View, { services }: StackPlan): string[] {
  const imageOf = (spec?: ServiceSpec) => spec?.TaskTemplate?.ContainerSpec?.Image ?? "";
  return services.flatMap(({ name, spec, current }) => {
    const image = clusterImage(imageOf(spec));
    if (!image || imageOf(spec) === imageOf(current?.Spec)) return [];
    if (accessFeatures(view).some((one) => one.imageDigest?.(view, image.name, image.reference))) {
      return [];
    }
    if (isDigest(image.reference)) {
      return [
        `service ${name}: the cluster does not have ${
          imageOf(spec)
        }: build it again with fleet stack deploy`,
      ];
    }
    return [
      `service ${name}: its image has not been built: use fleet stack deploy where its sources are, or take build: out of the file`,
    ];
  });
}

function observe(view: View, stack: string, files: readonly PlannedFile[]): ObservedStack {
  const networks = [...view.all("network")];
  return {
    services: [...view.all("service")]
      .filter(({ Spec }) => Spec.Labels?.[STACK_LABEL] === stack)
      .map((service) => ({
        ID: service.ID,
        Version: service.Version,
        // The spec as the API shows it, with the defaults that the API always fills in.
        Spec: serviceSpecJson(service.Spec) as ServiceSpec,
        tasks: [...view.tasksOfService(service.ID)]
          .filter(({ DesiredState }) => !isTerminal(DesiredState)).length,
        hasFailed: failedForGood(service.Spec, view.tasksOfService(service.ID)) !== undefined,
      })),
    networks: new Set(networks.map(({ Spec }) => Spec.Name ?? "")),
    pushed: (name, tag) =>
      accessFeatures(view).map((one) => one.imageDigest?.(view, name, tag)).find(Boolean),
    engineNetworks: reportedNetworks(view),
    networkNames: new Map(networks.map(({ ID, Spec }) => [ID, Spec.Name ?? ID])),
    files: new Map(files.map(({ kind, name, step }) => [`${kind} ${name}`, step])),
    fileIds: new Map(
      files.flatMap(({ kind, name, current }) => current ? [[`${kind} ${name}`, current.ID]] : []),
    ),
  };
}
