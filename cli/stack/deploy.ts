import { FleetError } from "../../src/base/errors.ts";
import { placePaths } from "./place_paths.ts";
import { applyPlan } from "../../src/core/stack/apply_plan.ts";
import type { Deployment } from "../../src/core/stack/apply_plan.ts";
import { planStack, pruneProblem, withResolvedImage } from "../../src/core/stack/plan.ts";
import type {
  ObservedStack,
  ResolveImage,
  ServicePlan,
  StackPlan,
} from "../../src/core/stack/plan.ts";
import { planLines } from "../../src/core/stack/plan_text.ts";
import type { Policy } from "../../src/model/cluster.ts";
import type { ServiceSpec } from "../../src/model/service_spec.ts";
import { pinnedSpec } from "../../src/model/pinned_image.ts";
import type { Distribution } from "../../src/model/pinned_image.ts";
import { applicantsOf } from "../../src/core/stack/applicants.ts";
import { policyRefusal } from "../../src/model/host_access.ts";
import { parseDuration } from "../../src/base/duration.ts";
import type { ApiClient } from "../../src/client/client.ts";
import { putService } from "../service/shared.ts";
import { registryAuth } from "../registry_auth.ts";
import { pinImage } from "../service/image_digest.ts";
import { resolveReferences } from "../service/references.ts";
import type { ResolvedReferences } from "../../src/core/stack/references.ts";
import { referencesOf } from "../../src/core/stack/references.ts";
import { choice } from "../spec/values.ts";
import type { Verb, VerbContext } from "../verb.ts";
import { buildImages } from "../../src/features/stacks/client/build.ts";
import type { RunBuild } from "../../src/features/stacks/client/build.ts";
import { observeStack, prepareFiles, requireManager } from "./observe.ts";
import { addComposeFlags } from "./compose_flags.ts";
import type { ComposeFlags } from "../../src/features/stacks/client/read_compose.ts";
import { confirmOnTerminal } from "../confirm.ts";
import { projectPlan } from "../project/project_plan.ts";
import { takeOver } from "../project/takeover.ts";
import { checkTakeover, takeoverLines } from "../project/takeover_plan.ts";
import { readByItsRules } from "./remembered_rules.ts";
import type { StackInput } from "../../src/features/stacks/client/stack_input.ts";
import { waitForStack } from "./wait.ts";
import type { AwaitedService } from "./wait.ts";
import { stackWarnings } from "../../src/core/stack/warnings.ts";
import { hasReplicasWithData } from "../../src/model/data_warnings.ts";
import { warningOnce } from "../warning_once.ts";
import { withRestarts } from "../../src/core/stack/plan_restarts.ts";
import { Recorder, verdictWriter } from "./recorder.ts";
import { checkKnowsSettings } from "./manager_check.ts";
import { postOnceSubnetIsFree } from "./network_checks.ts";
import { stackService } from "../../src/model/compose_labels.ts";

export interface DeployFlags extends ComposeFlags {
  readonly build?: boolean;
  readonly buildOn?: string;
  readonly detach?: boolean;
  readonly dryRun?: boolean;
  readonly prune?: boolean;
  readonly quiet?: boolean;
  readonly resolveImage?: ResolveImage;
  readonly timeout?: number;
  /** Set by `fleet up`: what it waits for. */
  readonly until?: "started" | "healthy";
  readonly withRegistryAuth?: boolean;
  readonly yes?: boolean;
}

/**
 * Options for programmatic callers, such as the code that deploys from Git, and `fleet up`.
 */
export interface DeployHooks {
  /** The stack's files, if the caller has read them. */
  readonly input?: StackInput;
  /** Replaces `input` for a caller that also records refused deployments. */
  readonly recorder?: Recorder;
  readonly runBuild?: RunBuild;
  /** Narrows or changes the plan before its images are resolved. */
  readonly select?: (plan: StackPlan, observed: ObservedStack) => StackPlan;
  /**
   * Called with the plan after the images are built and before any change is applied to the stack.
   * @throws FleetError to refuse the plan
   */
  readonly check?: (plan: StackPlan) => void;
  /** Prints the plan of a dry run, in place of the usual lines. */
  readonly show?: (plan: StackPlan) => void;
  /** Whether a dry run also lists the services whose images would be built. */
  readonly builds?: boolean;
  /**
   * Labels for all services of the deployment. `--prune` then only removes services with these
   * labels.
   */
  readonly mark?: Readonly<Record<string, string>>;
  /** Called after all changes are applied, before waiting for the services to converge. */
  readonly changed?: () => void;
}

/** Default for `--timeout`. A deployment fails if it has not converged within this time. */
const DEFAULT_TIMEOUT_NS = 600 * 1e9;

export const verb: Verb<DeployFlags> = {
  define(command) {
    command.usage("[options] [STACK]").argument("[stack]", "Name (default the file's own name)");
    addComposeFlags(command)
      .flag("--build", "Build the images of services with build: (default true)")
      .value("--build-on <node>", "Build them on this node's engine")
      .flag("-d, --detach", "Do not wait for the services to converge")
      .flag("--dry-run", "Only show the changes")
      .flag("--prune", "Remove services that are no longer in the file")
      .flag("-q, --quiet", "Print problems only")
      .value(
        "--resolve-image <word>",
        "When to ask the registry for image digests: always, changed or never (default always)",
        choice("always", "changed", "never"),
      )
      .value("--timeout <duration>", "Time to wait for the services (default 10m)", parseDuration)
      .flag("--with-registry-auth", "Send your registry login to the nodes")
      .flag("-y, --yes", "Take the project over from Docker Compose without asking")
      .examples(
        "fleet stack deploy -c compose.yaml shop",
        "fleet stack deploy -c compose.yaml -c production.yaml --prune shop",
        "fleet stack deploy --build-on h2 -c compose.yaml shop",
        "fleet stack deploy --dry-run -c compose.yaml shop",
      );
  },
  run: (context, [name], flags) => deployStack(context, name, flags),
};

/** Deploys a stack. With `dryRun`, only prints what would change. */
export async function deployStack(
  given: VerbContext,
  name: string | undefined,
  flags: DeployFlags,
  {
    check,
    show,
    builds = false,
    mark,
    changed,
    input,
    recorder,
    runBuild,
    select = (plan) => plan,
  }: DeployHooks = {},
): Promise<number | void> {
  const once = warningOnce(given);
  const record = recorder ?? new Recorder(once, input ?? await readByItsRules(once, name, flags));
  const { context, log } = record;
  const placed = await placePaths(context, record.input, flags);
  record.input = placed;
  const { file, desired, lookup, packed = [] } = placed;
  const stack = desired.name;
  await requireManager(context.client);
  const files = [...await prepareFiles(context, desired, lookup), ...packed];
  const built = flags.dryRun
    ? new Map<string, Distribution>()
    : await record.during(buildImages(context, stack, file, { lookup, flags, runBuild, log }));
  const observed = await observeStack(context, desired, files);
  const draft = planStack(desired, observed, flags.resolveImage ?? "always", mark);
  const chosen = withBuiltImages(select(draft, observed), built, observed);
  const { plan, takeover } = await projectPlan(context, chosen, {
    stack,
    observed,
    hasEngine: mark === undefined,
    prefersLocal: flags.project !== undefined && flags.resolveImage !== "always",
    mayPull: !flags.dryRun && flags.resolveImage !== "never",
    quiet: flags.quiet === true,
    resolve: (plan) => withImages(context, plan, observed),
  });
  const problem = flags.prune ? pruneProblem(stack, plan) : undefined;
  if (problem !== undefined) throw new FleetError("invalid", problem);
  check?.(plan);
  await checkPolicy(context.client, plan);
  await checkKnowsSettings(context.client, plan);
  const policy = desired.services.some(hasReplicasWithData)
    ? await context.client.get<Policy>("/fleet/policy").catch(() => undefined)
    : undefined;
  for (const warning of stackWarnings(desired, plan, policy)) context.warn(warning);
  if (takeover) {
    checkTakeover(takeover, plan, flags.prune === true);
    for (const line of takeoverLines(stack, takeover, plan)) context.print(line);
  }
  if (flags.dryRun) {
    if (show) return show(plan);
    const built = Object.keys(file.services).filter((key) => builds && file.services[key]!.build);
    for (const key of built) {
      context.print(`service ${stackService(stack, key)}: its image is built`);
    }
    for (const line of planLines(plan, flags.prune === true)) context.print(line);
    return;
  }
  const start = async (plan: StackPlan, takeover?: AbortSignal) => {
    const deployment = { stack, plan, files, prune: flags.prune === true };
    const services = await record.during(apply(context, deployment, flags, takeover));
    const version = await record.keep(plan);
    changed?.();
    if (flags.detach && !takeover) return;
    return await waitForStack(context, stack, services, {
      quiet: flags.quiet === true,
      timeoutMs: (flags.timeout ?? DEFAULT_TIMEOUT_NS) / 1e6,
      until: flags.until,
      takeover,
      concluded: verdictWriter(context, stack, version),
    });
  };
  if (!takeover) return await start(plan);
  await confirmOnTerminal(context.env, `Take ${stack} over?`, flags.yes);
  return await takeOver(context, { stack, takeover, plan }, start);
}

/**
 * Checks the plan's privileged containers and devices against the cluster's policy.
 * @throws FleetError forbidden
 */
async function checkPolicy(client: ApiClient, plan: StackPlan): Promise<void> {
  const applicants = applicantsOf(plan);
  if (applicants.length === 0) return;
  const refusal = policyRefusal(applicants, await client.get<Policy>("/fleet/policy"));
  if (refusal !== undefined) throw new FleetError("forbidden", refusal);
}

/** Applies the plan through the agent's API, and returns the services by name. */
async function apply(
  context: VerbContext,
  deployment: Deployment,
  flags: DeployFlags,
  takeover?: AbortSignal,
): Promise<Map<string, AwaitedService>> {
  const { client } = context;
  const say = (line: string) => flags.quiet ? undefined : context.print(line);
  const services = await applyPlan<[string, AwaitedService]>(deployment, {
    async send({ method, path, body, progress }) {
      if (progress !== undefined) say(progress);
      if (method === "DELETE") return void await client.remove(path);
      const creation = { path, body, takeover };
      return (await postOnceSubnetIsFree<{ ID?: string } | undefined>(context, creation))?.ID;
    },
    idsOf: (specs, known) => withExternalIds(client, specs, known),
    putService: async (service, spec) => [
      service.name,
      await applyService(context, service, { spec, flags, say }),
    ],
  });
  return new Map(services);
}

/** Adds the ids of secrets and configs that the stack uses but does not own. */
async function withExternalIds(
  client: ApiClient,
  specs: readonly ServiceSpec[],
  known: ResolvedReferences,
): Promise<ResolvedReferences> {
  const uses = specs.map(referencesOf);
  const missing = (kind: "secrets" | "configs") => [
    ...new Set(uses.flatMap((use) => use[kind]).filter((name) => known[kind][name] === undefined)),
  ];
  const found = await resolveReferences(client, {
    networks: [],
    secrets: missing("secrets"),
    configs: missing("configs"),
  });
  return {
    networks: {},
    secrets: { ...known.secrets, ...found.secrets },
    configs: { ...known.configs, ...found.configs },
  };
}

/** Sends a service with the user's registry login if asked to. Its image is already resolved. */
async function applyService(
  context: VerbContext,
  plan: ServicePlan,
  { spec, flags, say }: {
    readonly spec: ServiceSpec;
    readonly flags: DeployFlags;
    readonly say: (line: string) => void;
  },
): Promise<AwaitedService> {
  const { client, env } = context;
  const { current } = plan;
  const image = spec.TaskTemplate?.ContainerSpec?.Image ?? "";
  const headers: Record<string, string> = flags.withRegistryAuth
    ? { "X-Registry-Auth": await registryAuth(env, image) }
    : {};
  if (!current) {
    say(`Creating service ${plan.name}`);
    const created = await client.post<{ ID: string; Warnings?: readonly string[] | null }>(
      "/services/create",
      { body: spec, headers },
    );
    for (const warning of created.Warnings ?? []) context.warn(warning);
    return { id: created.ID, changed: true };
  }
  if (plan.step === "none" && !flags.withRegistryAuth) {
    say(`Service ${plan.name} is unchanged`);
    return { id: current.ID, changed: false };
  }
  say(`Updating service ${plan.name} (id: ${current.ID})`);
  const query = flags.withRegistryAuth ? {} : { registryAuthFrom: "spec" };
  await putService(context, current, spec, { query, headers });
  return { id: current.ID, changed: true };
}

/** Pins services to the images that were just built, even with `--resolve-image never`. */
function withBuiltImages(
  plan: StackPlan,
  built: ReadonlyMap<string, Distribution>,
  observed: ObservedStack,
): StackPlan {
  const services = plan.services.map((service) => {
    const image = service.spec.TaskTemplate?.ContainerSpec?.Image?.split("@", 1)[0] ?? "";
    const found = built.get(service.name) ?? built.get(image);
    if (!found) return service;
    const spec = pinnedSpec(service.spec, image, found);
    return { ...withResolvedImage(service, spec, observed), resolveImage: false };
  });
  return { ...plan, services };
}

/**
 * Adds image digests from the registries to the plan, so that tasks are also replaced when a tag
 * points to a new image.
 */
async function withImages(
  context: VerbContext,
  plan: StackPlan,
  observed: ObservedStack,
): Promise<StackPlan> {
  const services: ServicePlan[] = [];
  for (const service of plan.services) {
    services.push(
      service.resolveImage
        ? withResolvedImage(service, await pinImage(context, service.spec), observed)
        : service,
    );
  }
  return withRestarts({ ...plan, services });
}
