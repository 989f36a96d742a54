/**
 * Prepares a restart from a project's folder: stores the edited files as new copies, which the
 * client then names in its restart. It changes no service's spec.
 */
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { FleetError } from "@/src/base/errors.ts";
import { PACKED_LABEL } from "@/src/model/project_files/packed_files.ts";
import type { Person } from "@/src/model/access/person.ts";
import type { Originals } from "@/src/model/project_files/originals_schema.ts";
import type { View } from "@/src/model/view.ts";
import type { Version } from "../records/model/stack.ts";
import { hasCopy, withEditedFiles } from "./core/edited_files.ts";
import type { PlannedFile } from "../writes/core/writes.ts";
import type { DeployRequest } from "../request/request.model.ts";
import type { FilesAnswer, ServiceFiles } from "../project_files/model/service_files.ts";
import { quickPlan } from "../plan/handlers/planner.ts";
import { withEditedCopies } from "./core/restart_originals.ts";
import { mayMountHosts } from "@/src/core/access/service_change.ts";
import { sendMovedFiles } from "../project_files/moved_files.handlers.ts";
import { readAs } from "../request/read_as.handlers.ts";
import type { Draft } from "../plan/core/draft_plan.ts";
import { type CopyWrites, planCopyWrites, type Restart } from "./core/restart_writes.ts";

/**
 * Stores the edited files, and removes the copies that earlier restarts have left behind.
 * @returns each service's new references to secrets and configs; `Unsent` names those that keep the
 *   cluster's data, which differs from the file but may be newer
 * @throws FleetError conflict if the stack comes from another folder; forbidden
 */
export async function storeEditedFiles(
  parts: RouteParts,
  stack: string,
  request: DeployRequest,
  signal: AbortSignal,
): Promise<FilesAnswer> {
  const { own, person } = parts;
  const { draft } = await quickPlan(parts, stack, { ...request, Resolve: "never" }, signal);
  const deployedVersion = draft.current;
  const folder = request.Folder;
  // Another folder with the same project may be older than what runs.
  if (!folder || deployedVersion?.Folder?.Path !== folder.Path) {
    throw new FleetError("conflict", `${stack} was last deployed from another folder`);
  }
  const restart = restartOf(stack, person, deployedVersion, draft);
  const planned = await readAs(parts, (view) => planCopyWrites(view, restart, Date.now()), signal);
  await applyWrites(parts, stack, planned, signal);

  // The new copies have their ids only now.
  const { sentCopies } = planned;
  const { Services, originals } = await readAs(parts, (view) => {
    const Services = restart.services.map((plan) => withEditedFiles(view, plan, sentCopies));
    const originals = mayMountHosts(view, person) ? newOriginals(view, Services, folder.Node) : {};
    return { Services, originals };
  }, signal);
  if (Object.keys(originals).length > 0) {
    await own.call("stack.write", { name: stack, originals }, signal);
  }

  // Writable files that have moved to another node with their service get their edits there.
  const project = { stack, paths: draft.paths, services: draft.plan.services };
  const Warnings = await sendMovedFiles(parts, project, folder.Node, signal);
  const replaced = draft.files
    .filter((file) => file.isReplaced && restart.services.some((plan) => hasCopy(plan, file)));
  const unsent = [...restart.copies.filter((copy) => !sentCopies.includes(copy)), ...replaced];
  return { Services, Warnings, Unsent: unsent.map(({ kind, name }) => `${kind} ${name}`) };
}

function restartOf(
  stack: string,
  person: Person | undefined,
  deployedVersion: Version,
  draft: Draft,
): Restart {
  const services = draft.plan.services.filter((plan) => plan.current);
  const stackServiceIds = draft.observed.services.map((service) => service.ID);
  const copies = draft.files
    .filter((copy) => isFromDisk(copy) && services.some((plan) => hasCopy(plan, copy)));
  return { stack, person, deployedVersion, services, stackServiceIds, copies };
}

/** Whether the data is from a mounted path, or from the `file` of a secret or config. */
function isFromDisk({ data, entry }: PlannedFile): boolean {
  if (data === undefined) return false;
  return entry.labels?.[PACKED_LABEL] !== undefined || entry.file !== undefined;
}

async function applyWrites(
  { own }: RouteParts,
  stack: string,
  { writes, leftoverIds }: CopyWrites,
  signal: AbortSignal,
): Promise<void> {
  for (const write of writes) {
    await own.call("stack.write", { name: stack, writes: [write] }, signal);
  }
  // A copy that cannot be removed must not fail the restart. The next restart tries again.
  for (const id of leftoverIds) await own.call("secret.remove", { id }, signal).catch(() => {});
}

/**
 * A service may mount originals in place of their copies. It then needs these records for the new
 * copies, or its restart would end those mounts.
 * @param nodeId the node from which the files were sent
 */
function newOriginals(
  view: View,
  services: readonly ServiceFiles[],
  nodeId: string | undefined,
): Record<string, Originals> {
  const byService: Record<string, Originals> = {};
  for (const files of services) {
    const service = view.byName("service", files.Name);
    const originals = service && withEditedCopies(service, files);
    if (originals && originals.NodeID === nodeId) byService[files.Name] = originals;
  }
  return byService;
}
