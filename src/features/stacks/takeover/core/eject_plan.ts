/**
 * Plans `fleet eject`: lists the volumes and folders that must come to Compose's node. The plan is
 * refused if Compose would start without some data.
 */
import { FleetError } from "@/src/base/errors.ts";
import { nameOfNode } from "@/src/core/data/waits/phrases.ts";
import { volumeKey } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { REPO_LABEL } from "@/src/model/stacks/repo_names.ts";
import { overlaps } from "@/src/model/data/task_data.ts";
import { keptSubnets } from "../../records/core/data_list.ts";
import type { View } from "@/src/model/view.ts";
import type { DataForCompose, EjectPlan } from "../eject.model.ts";
import { servicesOf } from "../../records/core/stack_services.ts";
import { lastImages } from "../../images/core/image_history.ts";
import { currentVersion } from "../../versions/core/history.ts";
import { leftBehind, locateData, withoutInner } from "./eject_data.ts";
import { checkSameProject, type Use, usesOf } from "./eject_mounts.ts";
import { checkCanCome } from "./eject_obstacles.ts";
import { type Leaving, refuseEject } from "./leaving_stack.ts";
import { lastUndoneImages } from "../../images/core/undone_images.ts";

/** @throws FleetError not-found; conflict if Compose would start without some of the data */
export function planEject(view: View, leaving: Leaving): EjectPlan {
  const { stack, nodeId } = leaving;
  const services = servicesOf(view, stack);
  const uses = usesOf(view, leaving);
  checkSameProject(view, leaving, uses);
  const needed = [...Map.groupBy(uses, ({ recordedName }) => recordedName).values()]
    .flatMap((usesOfData) => locateData(view, leaving, usesOfData) ?? []);
  if (services.length + needed.length === 0 && !view.get("stack", stack)) {
    throw new FleetError("not-found", `fleet has no stack ${stack}: name the project with -p`);
  }
  const Data = withoutInner(stack, needed).sort((a, b) => a.Name < b.Name ? -1 : 1);
  for (const data of Data) checkCanCome(view, leaving, data);
  checkNoFileIsMissing(view, leaving, Data);
  const Repo = services.map(({ Spec }) => Spec.Labels?.[REPO_LABEL]).find(Boolean);
  return {
    Node: nameOfNode(view, nodeId),
    Data,
    Anonymous: anonymousVolumes(uses),
    Images: Object.fromEntries(lastImages(view, stack)),
    Undone: Object.fromEntries(lastUndoneImages(view, stack)),
    Left: leftBehind(view, leaving, uses, needed),
    Subnets: keptSubnets(view, stack),
    ...(Repo && { Repo }),
  };
}

function anonymousVolumes(uses: readonly Use[]): EjectPlan["Anonymous"] {
  const byService: Record<string, Record<string, string>> = {};
  for (const { service, target, recordedName, isAnonymous, number } of uses) {
    if (!isAnonymous) continue;
    byService[service] ??= {};
    byService[service][volumeKey(number, target)] = recordedName;
  }
  return byService;
}

/**
 * Refuses if this node lacks a project file that the last deployment has sent to the cluster.
 * Compose would create an empty folder in its place.
 */
function checkNoFileIsMissing(
  view: View,
  { stack, request }: Leaving,
  data: readonly DataForCompose[],
): void {
  const sent = currentVersion(view, stack)?.Folder?.Paths ?? [];
  for (const { source, relative, state } of request.Deploy.Folder?.Paths ?? []) {
    if (state !== "missing" || data.some(({ To }) => overlaps(To, source))) continue;
    // `Parts` names the secrets in which the cluster has stored the path's content.
    const wasSent = sent.some(({ Relative, Parts }) => Relative === relative && Parts.length > 0);
    if (wasSent) {
      refuseEject(stack, `${relative} is missing here: copy the whole project to this node`);
    }
  }
}
