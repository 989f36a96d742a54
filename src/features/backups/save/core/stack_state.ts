/**
 * Captures a stack's "state" for a backup: everything but the data. `state_writes.ts` brings it
 * back.
 */
import { pastOf } from "@/src/core/orchestrator/past.ts";
import { SUPERSEDED_LABEL } from "@/src/model/files/file_versions.ts";
import { hadEnded } from "@/src/model/tasks/past_task.ts";
import { workingSchedule } from "@/src/model/services/schedule.ts";
import type { SecretSpec } from "@/src/model/files/secret.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import type { View } from "@/src/model/view.ts";
import { storedStack, versionInUse } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { isRestricted, withoutMeta } from "@/src/model/domains/protection.ts";
import { rowsOfStack } from "@/src/model/domains/protection_rows.ts";
import type { StackState } from "../../records/model/stack_backup.ts";
import { servicesOf, stackOf } from "@/src/features/volumes/inventory/core/stack_data.ts";
import { networksToSave } from "./saved_networks.ts";
import { matchingOriginals } from "@/src/model/project_files/originals.ts";
import type { Service } from "@/src/model/services/service.ts";

type SavedFile = StackState["Files"][number];
type FileReference = Pick<SavedFile, "Kind" | "Name" | "ID">;

/**
 * Captures what the stack runs now. The services' specs count, and not the newest version's file:
 * an update may have been rolled back, or somebody may have changed a service directly.
 */
export function stateOf(view: View, stack: string): StackState {
  const services = servicesOf(view, stack);
  // A restore must not repeat the command of a one-off container.
  const specs = services.filter(({ OneOff }) => !OneOff).map(({ Spec }) => Spec);
  const version = versionInUse(view, stack);
  // The services' files come first, so they win over the files that the version has deployed.
  const references = [...specs.flatMap(filesUsedBy), ...version?.Parts?.Files ?? []];
  const originals = services.flatMap(originalsOf);
  const names = rowsOfStack(view, stack).map(withoutMeta);
  return {
    Services: specs.map((spec) => withNetworkNames(view, spec)),
    Networks: networksToSave(view, stack, specs),
    Files: savedFiles(view, stack, references),
    // A restore adds a version with messages of its own, so the deployment's are left out.
    ...(version && { Version: { ...version, Warnings: [], Output: "" } }),
    // The volumes and folders behind the mounts whose source the compose file does not spell out.
    Data: storedStack(view, stack)?.Data ?? [],
    // The tasks that have ended, so that a restore does not run them again.
    Past: pastOf(view, services),
    ...(originals.length > 0 && { Originals: Object.fromEntries(originals) }),
    ...(names.some(isRestricted) && { Protections: names }),
  };
}

/** The service's name with the originals that stand for its present copies, if it has any. */
function originalsOf({ Originals, Spec, OneOff }: Service) {
  const Files = matchingOriginals(Originals, Spec.TaskTemplate?.ContainerSpec);
  return Files.length > 0 && !OneOff ? [[Spec.Name!, { ...Originals!, Files }] as const] : [];
}

/** The secrets and configs that a service uses. */
function filesUsedBy(spec: ServiceSpec): FileReference[] {
  const { Secrets = [], Configs = [] } = spec.TaskTemplate?.ContainerSpec ?? {};
  return [
    ...Secrets.map(({ SecretName = "", SecretID = "" }): FileReference => (
      { Kind: "secret", Name: SecretName, ID: SecretID }
    )),
    ...Configs.map(({ ConfigName = "", ConfigID = "" }): FileReference => (
      { Kind: "config", Name: ConfigName, ID: ConfigID }
    )),
  ];
}

/**
 * The secrets and configs to save, each name once: its first reference counts. Only the stack's own
 * are saved with their data, in `Spec`.
 */
export function savedFiles(
  view: View,
  stack: string,
  references: readonly FileReference[],
): SavedFile[] {
  const byName = Map.groupBy(references, ({ Kind, Name }) => `${Kind} ${Name}`);
  return [...byName.values()].flatMap(([first]): SavedFile[] => {
    const { Kind, Name, ID } = first!;
    const file = view.get(Kind, ID);
    if (!file) return [];
    if (stackOf(file) !== stack) return [{ Kind, Name, ID }];
    // A service can still use a value that a rotation has superseded. A restore makes it current.
    const { [SUPERSEDED_LABEL]: _, ...Labels } = file.Spec.Labels ?? {};
    const Spec: SecretSpec = { ...file.Spec, Name, Labels };
    return [{ Kind, Name, ID, Spec }];
  });
}

/**
 * Replaces the ids of a service's networks by their names, because ids do not outlast `fleet down`.
 */
function withNetworkNames(view: View, spec: ServiceSpec): ServiceSpec {
  const Networks = spec.TaskTemplate?.Networks?.map((attachment) => ({
    ...attachment,
    Target: view.get("network", attachment.Target ?? "")?.Spec.Name ?? "",
  }));
  return Networks ? { ...spec, TaskTemplate: { ...spec.TaskTemplate, Networks } } : spec;
}

/**
 * A text that is equal for two states that run the same code. A backup uses it to notice a change
 * while it saved the data. The numbers of replicas may differ. The number of ended tasks may not:
 * if a program has ended meanwhile, nobody knows whether the data has all of its work.
 */
export function codeOf({ Services, Past = [] }: StackState): string {
  // False for a service that runs on a schedule, whose tasks end all the time.
  const endedCount = (spec: ServiceSpec): number | false =>
    !workingSchedule(spec) &&
    Past.filter((task) => task.Service === spec.Name && hadEnded(task)).length;
  return JSON.stringify(Services.map((spec) => [spec.Name, spec.TaskTemplate, endedCount(spec)]));
}
