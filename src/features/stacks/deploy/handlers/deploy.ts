/**
 * The one way to deploy a stack, for the command line, the dashboard and Git. The manager that has
 * the request plans it, and plans again if the cluster changes before the leader has stored it.
 */
import { nodeLink } from "@/src/api/node_answer.ts";
import { watchAccess } from "@/src/api/proxy_feature.ts";
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { type FleetError, kindOf } from "@/src/base/errors.ts";
import { checkCheckpointRoom } from "@/src/features/volumes/checkpoints/check_room.calls.ts";
import { checkCanPublishAgain } from "@/src/model/nodes/engine_chains.ts";
import { replicasOf } from "@/src/model/services/service.ts";
import { safeUpdatesOf } from "../../plan/core/safe_updates.ts";
import type { DeployAnswer, DeployRequest } from "../../request/request.model.ts";
import { beginSafeUpdate, commit, commitOneOff } from "./commit.ts";
import { refusePaused } from "../../operations/paused.calls.ts";
import { specsOf } from "../../writes/core/writes.ts";
import { makePlan, MAX_PLAN_ATTEMPTS, type Planned } from "../../plan/handlers/planner.ts";
import { beginPlanning, type Planning, readCluster } from "../../plan/handlers/planning.ts";
import { sendMovedFiles } from "../../project_files/moved_files.handlers.ts";
import { stackOf } from "../../records/core/stack_services.ts";
import { OtherMeaningError } from "../../plan/handlers/read_request.ts";
import { behindRefusal } from "../../images/core/files_behind.ts";
import type { PlanInput } from "../../plan/core/plan_input.ts";
import { openingRefusal } from "../../protection/core/opened_domains.ts";
import { isGivenUp } from "../../request/lost_data.model.ts";
import type { Infer } from "@/src/model/json.ts";
import { hasSucceeded } from "../../records/model/goals.ts";
import type { RequestWithDigests } from "../../request/digests.model.ts";
import { resultOf } from "./result.ts";
import { withStoredContents } from "./stored_contents.ts";
import { joinRefusals } from "../../writes/core/joined_refusals.ts";

/** The answer to a request that the client must send again in another form. */
const NOTHING_PLANNED: DeployAnswer = {
  Version: 0,
  Services: [],
  Warnings: [],
  Plan: { Networks: [], Files: [], Services: [], Mounts: {}, Lines: [], Changes: [] },
  Pulls: [],
};

/**
 * Deploys a stack, or with `DryRun` only plans it. Returns once the leader has stored the changes,
 * and the proxies enforce the logins and allowed addresses of its domains.
 * @throws FleetError before any change
 */
export async function deployStack(
  parts: RouteParts,
  stack: string,
  sent: Infer<typeof RequestWithDigests>,
  signal: AbortSignal,
): Promise<DeployAnswer> {
  const request = await withStoredContents(parts, stack, sent, signal);
  if ("Lacks" in request) return { ...NOTHING_PLANNED, Lacks: request.Lacks };
  let planning: Planning;
  try {
    planning = await beginPlanning(parts, stack, request, { signal, isQuick: false });
  } catch (error) {
    if (error instanceof OtherMeaningError) return { ...NOTHING_PLANNED, HasOtherMeaning: true };
    throw error;
  }
  for (let attempt = 1;; attempt++) {
    const networksBefore = await countNetworks(planning);
    try {
      return await planAndDeploy(planning);
    } catch (error) {
      const isOutdated = await isPlanOutdated(planning, error, networksBefore);
      if (!isOutdated || attempt === MAX_PLAN_ATTEMPTS) throw error;
    }
  }
}

/** Makes one attempt. It answers with the plan alone if the client must ask or announce first. */
async function planAndDeploy(planning: Planning): Promise<DeployAnswer> {
  const planned = await makePlan(planning);
  const answer = withQuestions(planning.input, planned);
  if (answer.AwaitsAnswers) return answer;
  if (planning.input.request.DryRun) {
    return answer.IsSafe ? await withRoomWarnings(planning, planned) : answer;
  }
  // The client announces the pulls, and then sends the request again.
  if (answer.Pulls.length > 0) return answer;
  return await deploy(planning, planned);
}

/**
 * Hands the plan to the leader: as a one-off container, a safe update or an ordinary deployment.
 */
async function deploy(planning: Planning, planned: Planned): Promise<DeployAnswer> {
  const { parts, signal, input: { request } } = planning;
  const { args, draft } = planned;
  if (startsServices(request)) await refusePaused(nodeLink(parts.own), planned.unchanged, signal);
  await checkCanPublishAgain(nodeLink(parts.own), replacedWithPorts(planned), signal);
  const project = { stack: args.name, paths: draft.paths, services: draft.plan.services };
  const fileWarnings = await sendMovedFiles(parts, project, request.Folder?.Node, signal);
  const answer = { ...planned.answer, Warnings: [...planned.answer.Warnings, ...fileWarnings] };
  if (request.Run) {
    const replicas = replicasOf(draft.plan.services[0]!.spec);
    const service = await commitOneOff(parts, args, { ...request.Run, replicas }, signal);
    return { ...answer, Services: [service] };
  }
  if (answer.IsSafe) return { ...answer, Update: await beginSafeUpdate(parts.own, args, signal) };
  // No proxy has sent visitors to a new service yet.
  const existing = answer.Plan.Services.filter(({ Step }) => Step !== "create");
  const access = await watchAccess(parts.own, existing.map(({ Name }) => Name), signal);
  const { number, deployment } = await commit(parts.own, args, signal);
  const { failure, warning } = await access.confirmAll();
  const isChanged = (name: string): boolean =>
    args.services.some((service) => service.Name === name && service.Changed);
  const Services = deployment.Services.map(({ ID, Name }) => ({
    ID,
    Name,
    Changed: isChanged(Name),
  }));
  const isOver = answer.Plan.Changes.length === 0 && hasSucceeded(deployment);
  // The deployment is stored, so a failure here only leaves the questions to the client.
  const Result = request.AskResult && isOver &&
    await resultOf(parts, args.name, signal).catch(() => undefined);
  return {
    ...answer,
    ...(Result && { Result }),
    Version: number,
    Services,
    Deployment: deployment,
    Warnings: warning ? [...answer.Warnings, warning] : answer.Warnings,
    ...(failure && { Unconfirmed: failure }),
  };
}

/** The ids of the services whose running containers make way for ones with published ports. */
function replacedWithPorts({ draft }: Planned): string[] {
  return draft.plan.services
    .filter(({ replaces, spec }) => replaces > 0 && spec.EndpointSpec?.Ports?.length)
    .flatMap(({ current }) => current?.ID ?? []);
}

/** `fleet up` and `fleet compose up` start the selected services. `create` and `run` do not. */
function startsServices({ Selection, Run }: DeployRequest): boolean {
  if (!Selection) return false;
  return Selection.Start ?? !Run;
}

/**
 * The answer to the dry run of a safe update. Such an update first makes a checkpoint, so the
 * answer warns of nodes that lack the disk space for it.
 */
async function withRoomWarnings(planning: Planning, planned: Planned): Promise<DeployAnswer> {
  const { answer, args: { name: stack, writes = [] } } = planned;
  const shares = await readCluster(
    planning,
    (view) => safeUpdatesOf(view)!.dataToCheckpoint(view, stack, specsOf({ writes })),
  );
  const link = nodeLink(planning.parts.own);
  const warnings = await checkCheckpointRoom(link, { stack, shares }, planning.signal);
  return { ...answer, Warnings: [...answer.Warnings, ...warnings] };
}

/**
 * Whether `error` comes from a change of the cluster since the plan, so that a new plan can work.
 */
async function isPlanOutdated(
  planning: Planning,
  error: unknown,
  networksBefore: number,
): Promise<boolean> {
  if (kindOf(error) === "out-of-sequence") return true;
  // `fleet compose run` beside the first `fleet up`: both plan to create the stack's network.
  return kindOf(error) === "conflict" && await countNetworks(planning) !== networksBefore;
}

async function countNetworks({ parts, signal, input }: Planning): Promise<number> {
  const { value } = await parts.own.read(
    (view) => [...view.all("network")].filter((network) => stackOf(network) === input.stack).length,
    signal,
  );
  return value;
}

/**
 * The plan's answer, with all questions that the client can ask.
 * @throws FleetError with all refusals, unless the person's consent can lift each of them
 */
function withQuestions({ stack, request }: PlanInput, planned: Planned): DeployAnswer {
  const Opening = request.MayOpen ? undefined : planned.draft.opening;
  const needConsent = [planned.unconsented ?? [], Opening ? openingRefusal(Opening) : []].flat();
  const others = otherRefusals(request, planned);
  if (others.length > 0 || (needConsent.length > 0 && !request.AskConsent)) {
    throw joinRefusals([...others, ...needConsent]);
  }
  const Lost = planned.lost.filter((data) => !isGivenUp(data, stack, request.StartEmpty));
  const answer = {
    ...planned.answer,
    ...(planned.unconsented && { Lost }),
    ...(Opening && { Opening }),
  };
  const awaitsAnswers = needConsent.length > 0 || hasOtherQuestion(request, answer);
  return awaitsAnswers ? { ...answer, AwaitsAnswers: true } : answer;
}

/** The refusals that no answer to a question lifts. */
function otherRefusals(request: DeployRequest, planned: Planned): FleetError[] {
  const refusals = planned.refusals.filter((refusal) => refusal !== planned.unconsented);
  const olderImage = request.DryRun || request.GoesBack ? undefined : behindRefusal(planned.behind);
  return olderImage ? [...refusals, olderImage] : refusals;
}

function hasOtherQuestion(request: DeployRequest, answer: DeployAnswer): boolean {
  if (request.AskBeforeUndo && answer.Undoes) return true;
  return request.OfferSafe === true && answer.NewImages !== undefined && !answer.IsSafe;
}
