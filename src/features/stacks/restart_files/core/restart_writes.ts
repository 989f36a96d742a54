/**
 * Plans the writes that store a project's edited files before a restart, and checks that the person
 * may make them.
 */
import type { Person } from "@/src/model/access/person.ts";
import type { ServicePlan } from "@/src/core/stack/plan/plan.ts";
import type { View } from "@/src/model/view.ts";
import type { Version } from "../../records/model/stack.ts";
import { isEdited, withEditedFiles } from "./edited_files.ts";
import { stackOf } from "../../records/core/stack_services.ts";
import { spareParts } from "../../versions/core/packed_secrets.ts";
import { type PlannedFile, writesOf } from "../../writes/core/writes.ts";
import type { Write } from "../../writes/write.model.ts";
import { type ServiceFiles, withFiles } from "../../project_files/model/service_files.ts";
import { joinRefusals } from "../../writes/core/joined_refusals.ts";
import { rehearse } from "../../writes/core/rehearsal.ts";
import { checkChange } from "@/src/core/access/changes.ts";

export interface Restart {
  readonly stack: string;
  readonly person: Person | undefined;
  readonly deployedVersion: Version;
  /** The plans of the project's services that exist already. */
  readonly services: readonly ServicePlan[];
  readonly stackServiceIds: readonly string[];
  /** The copies that `services` use, each with the content that is on disk now. */
  readonly copies: readonly PlannedFile[];
}

export interface CopyWrites {
  /** The copies that the restart delivers. The cluster may have newer data for the others. */
  readonly sentCopies: readonly PlannedFile[];
  readonly writes: readonly Write[];
  /** The ids of the copies from earlier restarts that nothing needs any more. */
  readonly leftoverIds: readonly string[];
}

/** Plans the writes, and tries them without storing anything. @throws FleetError */
export function planCopyWrites(view: View, restart: Restart, nowMs: number): CopyWrites {
  const { stack, person, deployedVersion } = restart;
  const sentCopies = restart.copies.filter((copy) => mustSend(view, deployedVersion, copy));
  const planned = writesOf(stack, { gone: [], services: [] }, {
    networks: [],
    // A restart changes only data, so a copy that differs only in its labels needs no write.
    files: sentCopies.filter((copy) => copy.step !== "labels"),
    // No service gets the new copies before its restart.
    except: restart.stackServiceIds,
  });
  const { writes, forbidden, impossible, after } = rehearse(view, planned, { person, nowMs });
  const refusals = [...forbidden, ...impossible];
  if (refusals.length > 0) throw joinRefusals(refusals);
  const neededIds = secretIdsAfterRestart(after, restart, sentCopies);
  return { sentCopies, writes, leftoverIds: leftoverSecretIds(view, stack, neededIds) };
}

/** The step `rotate` replaces stored data. That is right only if the file on disk has changed. */
function mustSend(view: View, deployedVersion: Version, copy: PlannedFile): boolean {
  if (copy.step !== "rotate") return true;
  return isEdited(view, deployedVersion, copy);
}

/**
 * @param after the cluster after the writes
 * @throws FleetError forbidden if the person may not give a service its new copies
 */
function secretIdsAfterRestart(
  after: View,
  { services, person }: Restart,
  sentCopies: readonly PlannedFile[],
): (string | undefined)[] {
  return services.flatMap((plan) => {
    const files = withEditedFiles(after, plan, sentCopies);
    if (person && files.Edited.length > 0) checkMayChangeFiles(after, person, plan, files);
    return files.Secrets.map((use) => use.SecretID);
  });
}

/** A person may have the right to restart a service, and not to change its files. */
function checkMayChangeFiles(
  view: View,
  person: Person,
  plan: ServicePlan,
  files: ServiceFiles,
): void {
  const service = view.get("service", plan.current!.ID)!;
  checkChange(view, person, "service.update", {
    id: service.ID,
    version: service.Version.Index,
    spec: withFiles(service.Spec, files),
  });
}

/** The stack's copies of mounted paths that no service and no entry of its history needs. */
function leftoverSecretIds(
  view: View,
  stack: string,
  neededIds: readonly (string | undefined)[],
): string[] {
  const otherIds = [...view.all("secret")]
    .filter((secret) => stackOf(secret) === stack && !neededIds.includes(secret.ID))
    .map((secret) => secret.ID);
  return spareParts(view, otherIds);
}
