/** Decides what stands between a plan and its deployment: refusals, or questions for the person. */
import type { FleetError } from "@/src/base/errors.ts";
import { behindRefusal } from "../../images/core/files_behind.ts";
import type { PlanInput } from "../../plan/core/plan_input.ts";
import type { Planned } from "../../plan/handlers/planner.ts";
import { openingRefusal } from "../../protection/core/opened_domains.ts";
import { isGivenUp } from "../../request/lost_data.model.ts";
import type { DeployAnswer, DeployRequest } from "../../request/request.model.ts";
import { joinRefusals } from "../../writes/core/joined_refusals.ts";

/**
 * The plan's answer, with all questions that the client can ask.
 * @throws FleetError with all refusals, unless the person's consent can lift each of them
 */
export function withQuestions({ stack, request }: PlanInput, planned: Planned): DeployAnswer {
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
