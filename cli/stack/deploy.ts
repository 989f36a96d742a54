/**
 * `fleet stack deploy`, and the steps that it shares with `fleet up`: build the images, send the
 * project to a manager, and follow the deployment. If Docker Compose still runs the project, the
 * deployment is a takeover, which replaces those containers and keeps their data.
 */
import { parseDuration } from "@/src/base/duration.ts";
import { storedImage } from "@/src/features/stacks/build/client/own_build.ts";
import { FleetError, kindOf } from "@/src/base/errors.ts";
import { BuildLog } from "@/src/core/stack/build/build_log.ts";
import {
  type DeployAnswer,
  type DeployRequest,
  type DeployResult,
  type Selection,
  type ShownPlan,
  wholeStackPruned,
} from "@/src/features/stacks/request/request.model.ts";
import type { ResolveImage } from "@/src/core/stack/plan/plan.ts";
import type { BuildFlags } from "@/src/features/stacks/build/client/build_context.ts";
import { recordAborted } from "@/src/features/stacks/deploy/deployments.client.ts";
import type { ComposeFlags } from "@/src/features/stacks/read/client/find_compose.ts";
import {
  abortedText,
  type FilesRequest,
  readUncheckedInput,
  type StackInput,
} from "@/src/features/stacks/read/client/stack_input.ts";
import type { Deployment } from "@/src/features/stacks/records/model/stack.ts";
import type { DeployTarget } from "@/src/features/stacks/overview/project_state.model.ts";
import { confirm } from "../confirm.ts";
import { EXIT } from "../exit_codes.ts";
import { oldProxies } from "../project/compose_project.ts";
import { findTakeover, takeOver } from "../project/takeover.ts";
import { checkTakeover, takeoverLines, takeoverRequest } from "../project/takeover_plan.ts";
import { choice } from "../spec/values.ts";
import { defineVerb, type VerbContext } from "../verb.ts";
import { warningOnce } from "../warning_once.ts";
import { addComposeFlags, SHOW_VALUES } from "./compose_flags.ts";
import { type Extent, followDeployment, unchangedLine } from "./follow.ts";
import { thisMachine } from "./machine.ts";
import { deployTarget, managersStack } from "./stack_details.ts";
import { SAFE, showUpdate } from "./follow_update.ts";
import { changesNothing, doneLines } from "./deploy_result.ts";
import { ACCEPT_DATA, DeploySender, START_EMPTY } from "./deploy_sender.ts";
import { ZONE_LABEL } from "@/src/model/services/schedule.ts";
import { tellNextJob } from "../next_run.ts";

export interface DeployFlags extends ComposeFlags, BuildFlags {
  readonly detach?: boolean;
  readonly dryRun?: boolean;
  /** Replaces the wait for the deployment, except in a takeover. Returns the exit code. */
  readonly follow?: (deployment: Deployment, extent: Extent) => Promise<number>;
  readonly ignoresOrphans?: boolean;
  readonly prune?: boolean;
  readonly resolveImage?: ResolveImage;
  readonly safe?: boolean;
  readonly showValues?: boolean;
  readonly acceptData?: readonly string[];
  readonly startEmpty?: readonly string[];
  readonly timeout?: number;
  /** Set by `fleet up`: what it waits for. */
  readonly until?: "started" | "healthy";
  readonly withRegistryAuth?: boolean;
  readonly yes?: boolean;
}

export const verb = defineVerb({
  define: (command) =>
    addComposeFlags(
      command.usage("[options] [STACK]").argument("[stack]", "Name (default the file's own name)"),
    )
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
      .flag(...SAFE)
      .flag(...SHOW_VALUES)
      .list(...START_EMPTY)
      .list(...ACCEPT_DATA)
      .value("--timeout <duration>", "Time to wait for the services (default 10m)", parseDuration)
      .flag("--with-registry-auth", "Send your registry login to the nodes")
      .flag("-y, --yes", "Do not ask, also before a takeover from Docker Compose")
      .examples(
        "fleet stack deploy -c compose.yaml shop",
        "fleet stack deploy -c compose.yaml -c production.yaml --prune shop",
        "fleet stack deploy --build-on h2 -c compose.yaml shop",
        "fleet stack deploy --dry-run -c compose.yaml shop",
      ),
  run: async (context, [name], flags) =>
    await deployFiles(context, await readByItsRules(context, name, flags), flags),
});

/** Reads a stack's files by its rules. A mistake in the files is reported even without a cluster. */
export function readByItsRules(
  context: VerbContext,
  name: string | undefined,
  flags: DeployFlags,
): Promise<StackInput> {
  const remembered = (stack: string) =>
    managersStack(context.client, stack).then(({ Rules }) => Rules, () => "swarm" as const);
  return readUncheckedInput(warningOnce(context), name, {
    ...flags,
    remembered,
    hasImage: imageCheck(context),
  });
}

/** Tells the reader of a project whether a service without build sources has an image to keep. */
export const imageCheck = ({ client }: VerbContext) => async (image: string): Promise<boolean> =>
  await storedImage(client, image) !== undefined;

interface DeployOptions {
  /** The services and options of `fleet up`. */
  readonly selection?: Selection;
  /** Prints the plan of a dry run, in place of the usual lines. */
  readonly show?: (plan: ShownPlan) => void;
  /** The stack in the cluster, if the caller has just read it. */
  readonly target?: DeployTarget | undefined;
  /** Gets the stack's state if the deployment changes nothing, and has nothing to wait for. */
  readonly onResult?: (result: DeployResult) => void;
}

/** Builds a project's images, submits its files and follows the deployment. */
export async function deployFiles(
  given: VerbContext,
  read: StackInput,
  flags: DeployFlags,
  { selection, show, onResult, ...known }: DeployOptions = {},
): Promise<number | void> {
  const context = warningOnce(given);
  const stack = read.desired.name;
  const target = known.target ?? await deployTarget(context.client, stack);
  const { input, takeover, request } = await prepare(context, read, target, flags, selection);
  const sender = new DeploySender(context, stack, flags, { input, target });
  if (!flags.dryRun && hasBuilds(input)) await checkBeforeBuild(sender, request);
  const { Built, ...log } = await build(context, input, flags);
  const Folder = { ...request.Folder, Built };
  const built = { ...request, ...log, Folder, ...(onResult && { AskResult: true }) };
  if (flags.dryRun || takeover) {
    const plan = await sender.send({ ...built, DryRun: true }, { pulls: !flags.dryRun });
    warnOfPlan(context, plan, built, flags);
    const { Plan } = plan;
    if (takeover) {
      checkTakeover(takeover, Plan, flags.prune ?? false);
      for (const line of takeoverLines(input.desired, takeover, Plan)) context.print(line);
    }
    if (flags.dryRun) return show ? show(Plan) : Plan.Lines.forEach((line) => context.print(line));
  }
  const deploy = async (takeoverSignal?: AbortSignal): Promise<number | void> => {
    // A takeover has shown its plan, and its app is down by now.
    const answer = takeover
      ? await sender.sendAnswered(built)
      : await sender.send(built, { asksBeforeUndo: true, offersSafe: true, pulls: true });
    warnOfPlan(context, answer, built, flags);
    if (answer.Result) onResult?.(answer.Result);
    const code = await followAnswer(context, stack, answer, flags, takeoverSignal);
    const failures = failuresOf(answer);
    for (const failure of failures) context.warn(`error: ${failure}`);
    const isWhole = !selection?.Services?.length;
    if (!code && !flags.quiet && isWhole && !changesNothing(answer)) {
      for (const spec of input.desired.services) {
        tellNextJob(context, spec, `under deploy.labels the line ${ZONE_LABEL}:`);
      }
    }
    return !code && failures.length > 0 ? EXIT.failed : code;
  };
  if (!takeover) return await deploy();
  await confirm(context.env, `Take ${stack} over?`, flags.yes);
  return await takeOver(context, stack, takeover, deploy);
}

/** `fleet up` also names the services that run, but are no longer in the file. */
function warnOfPlan(
  { warn }: VerbContext,
  { Warnings, Plan }: DeployAnswer,
  { Selection }: DeployRequest,
  { ignoresOrphans }: DeployFlags,
): void {
  for (const warning of Warnings) warn(warning);
  const orphans = Plan.Services.filter(({ Step }) => Step === "stay").map(({ Name }) => Name);
  if (!Selection || ignoresOrphans || orphans.length === 0) return;
  warn(`Not in the file: ${orphans.join(", ")}; --remove-orphans removes them.`);
}

const failuresOf = ({ Failures = [], Unconfirmed }: DeployAnswer): readonly string[] =>
  Unconfirmed ? [...Failures, Unconfirmed] : Failures;

interface Prepared {
  /** The project, read again if the person has had edits written into its files. */
  readonly input: StackInput;
  readonly takeover: Awaited<ReturnType<typeof findTakeover>>;
  /** The request, still without the results of the builds. */
  readonly request: FilesRequest;
}

/** Compares the project with what the cluster and Docker Compose have, and makes the request. */
async function prepare(
  context: VerbContext,
  unchecked: StackInput,
  details: DeployTarget,
  flags: DeployFlags,
  selection: Selection | undefined,
): Promise<Prepared> {
  const { client } = context;
  const stack = unchecked.desired.name;
  // Writing the cluster's edits into the files must know in which form the cluster keeps them.
  const read = details.HasEdits ? await unchecked.checked() : unchecked;
  const takeover = await findTakeover(context, read.desired, details);
  // These keep the images that run, so it does not matter if the files lack an edit.
  const keepsImages = takeover || selection?.NoRecreate;
  const { input, consent } = keepsImages || !details.HasEdits
    ? { input: read, consent: {} }
    : await (await import("./left_behind.ts")).settleFiles(context, read, details, flags);
  if (flags.prune && input.desired.services.length === 0 && details.Services.length > 0) {
    throw new FleetError("invalid", wholeStackPruned(stack));
  }
  const Folder = await thisMachine(context, input, details, flags);
  if (takeover && flags.safe) {
    throw new FleetError("invalid", "a takeover keeps the images that run: leave out --safe");
  }
  const Takeover = takeover &&
    takeoverRequest(takeover, await oldProxies(client, takeover.containers));
  const request = {
    ...input.request,
    ...consent,
    Folder,
    ...requestOptions(flags),
    ...(selection && { Selection: selection }),
    ...(Takeover && { Takeover }),
  };
  return { input, takeover, request };
}

function requestOptions(flags: DeployFlags): Omit<DeployRequest, "File" | "Folder"> {
  return {
    Prune: flags.prune ?? false,
    Resolve: flags.resolveImage ?? "always",
    SendLogins: flags.withRegistryAuth === true,
    Goal: flags.until ?? "stable",
    ...(flags.timeout && { TimeoutMs: Math.ceil(flags.timeout / 1e6) }),
    ...(flags.showValues && { ShowValues: true }),
  };
}

const hasBuilds = ({ file }: StackInput): boolean =>
  Object.values(file.services).some((service) => service.build);

/** A build takes minutes and stores an image, so a refusal because of data must come first. */
async function checkBeforeBuild(
  sender: DeploySender,
  request: DeployRequest,
): Promise<void> {
  try {
    await sender.ask({ ...request, DryRun: true, Resolve: "never" });
  } catch (error) {
    if (["conflict", "canceled"].includes(kindOf(error))) throw error;
  }
}

/**
 * Prints what the deployment has done, and waits for its result. Returns the exit code.
 * @param takeoverSignal is set in a takeover, which always waits, so that it can undo a failure
 */
async function followAnswer(
  context: VerbContext,
  stack: string,
  answer: DeployAnswer,
  flags: DeployFlags,
  takeoverSignal: AbortSignal | undefined,
): Promise<number | void> {
  const { quiet } = flags;
  const say = quiet ? () => {} : context.print;
  if (answer.Update !== undefined) {
    for (const line of answer.Plan.Changes) say(line);
    return await showUpdate(context, stack, answer.Update, flags);
  }
  for (const line of doneLines(answer)) say(line);
  const deployment = answer.Deployment!;
  const extent = { isPartial: failuresOf(answer).length > 0, isUnchanged: changesNothing(answer) };
  if (takeoverSignal) {
    return await followDeployment(context, deployment, {
      ...extent,
      quiet,
      signal: takeoverSignal,
    });
  }
  if (flags.detach) {
    if (extent.isUnchanged) say(unchangedLine(stack));
    return;
  }
  if (flags.follow) return await flags.follow(deployment, extent);
  return await followDeployment(context, deployment, { ...extent, quiet });
}

/** A build that fails leaves a record with its output. */
async function build(context: VerbContext, input: StackInput, flags: DeployFlags) {
  const { file, lookup, desired: { name: stack }, request } = input;
  const log = new BuildLog();
  const Warnings = [...request.Warnings ?? []];
  const warn = (line: string) => {
    Warnings.push(line);
    context.warn(line);
  };
  for (const key of input.unbuilt) warn(`service ${key} has no sources here, and keeps its image`);
  const builds = (key: string) =>
    input.unbuilt.includes(key) ? "never" : flags.builds?.(key) ?? "always";
  try {
    if (flags.dryRun || !hasBuilds(input)) return { Built: {}, Warnings, Output: "" };
    const { buildImages } = await import("@/src/features/stacks/build/client/build.ts");
    const Built = await buildImages({ ...context, warn }, stack, file, {
      lookup,
      flags: { ...flags, builds },
      log,
    });
    return { Built, Warnings, Output: log.text() };
  } catch (error) {
    const record = { File: abortedText(await input.checked()), Warnings, Output: log.text() };
    await recordAborted(context.client, stack, record, error);
    throw error;
  }
}
