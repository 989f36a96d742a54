/**
 * Decides whether a deployment may pull an image, and whether it must do so before it changes
 * anything. Only Compose's commands, such as `fleet up`, send a `Selection`.
 */
import type { ServicePlan } from "@/src/core/stack/plan/plan.ts";
import { rulesOfServices } from "@/src/core/stack/rules.ts";
import { clusterImage } from "@/src/model/images/cluster_image.ts";
import { settingsOf } from "@/src/model/containers/container_settings.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { imageOf } from "./spec_image.ts";
import type { DeployRequest } from "../../request/request.model.ts";

/**
 * Whether the service's image must be available before the deployment changes anything, as with
 * Docker Compose. Swarm's rules leave the pull to the tasks. So does a deployment from Git, because
 * a commit often comes before its image.
 */
export function needsImageFirst(
  { spec, asItRuns }: ServicePlan,
  image: string,
  request: DeployRequest,
): boolean {
  if (!hasComposeRules(spec) || request.Repo || clusterImage(image)) return false;
  const keepsImage = asItRuns && imageOf(asItRuns) === imageOf(spec);
  if (keepsImage) return false;
  // Without `--pull never`, this value only means that no registry may be asked.
  if (request.Resolve === "never" && !forbidsPulls(request)) return false;
  const isMerePlan = request.DryRun && !pullsNow(request) && !request.Takeover;
  return !isMerePlan;
}

/** Whether this request pulls images. If not, the answer lists them, and the client asks again. */
export const pullsNow = ({ DryRun, Pull = !DryRun }: DeployRequest): boolean => Pull;

/**
 * Whether the person has given `--pull never`. The dry run that a client sends before it builds
 * also has `Resolve: "never"`. It differs in that it has no `Built` yet.
 */
export const forbidsPulls = ({ Resolve, Selection, Folder }: DeployRequest): boolean =>
  Resolve === "never" && Selection !== undefined && Folder?.Built !== undefined;

export const hasPolicyNever = (spec: ServiceSpec | undefined): boolean =>
  settingsOf(spec?.TaskTemplate?.ContainerSpec).pull_policy === "never";

export const hasComposeRules = (spec: ServiceSpec): boolean =>
  rulesOfServices([spec]) === "compose";
