/** Decides which files of a project its plain containers mount in place. */
import type { ServicePlan } from "../../../core/stack/plan.ts";
import type { PlannedBind } from "../../../core/stack/project_paths.ts";
import type { StackFile } from "../../../core/stack/stack_file.ts";
import type { Transaction } from "../../../core/store/transaction.ts";
import { stackService } from "../../../model/compose_labels.ts";
import { copyIds, includesAll, originalsFor, originalsOn } from "../../../model/originals.ts";
import type { Original, Originals } from "../../../model/originals_schema.ts";
import { getsPlainTasks } from "../../../model/plain.ts";
import type { Service } from "../../../model/service.ts";
import { trimmed } from "../../../model/significant_spec.ts";
import type { View } from "../../../model/view.ts";
import type { ServiceFiles } from "../model/request.ts";
import { stackOf } from "./old_versions.ts";
import type { Write } from "./writes.ts";
import { originalFiles } from "../../../core/stack/original_files.ts";
import { forced } from "../../../model/service.ts";

/** By the names of services. */
export type StackOriginals = Readonly<Record<string, Originals>>;

interface Project {
  readonly stack: string;
  readonly file: StackFile;
  readonly binds: readonly PlannedBind[];
  readonly NodeID: string;
  readonly Folder: { readonly Path: string; readonly Home: string };
}

function filesOf(project: Project, key: string): Original[] {
  const copied = project.binds.filter(({ service, source }) => service === key && !source);
  return originalFiles(project, key, copied.map(({ use }) => use));
}

/** The originals of a project on the node `NodeID`, still without the ids of their copies. */
export function plannedOriginals(
  view: View,
  project: Project,
  services: readonly ServicePlan[],
): StackOriginals {
  const { stack, file, NodeID } = project;
  const specs = new Map(services.map(({ name, spec }) => [name, spec]));
  return Object.fromEntries(
    Object.keys(file.services).flatMap((key) => {
      const name = stackService(stack, key);
      const [spec, now] = [specs.get(name), view.byName("service", name)];
      if (!spec) return [];
      // A scaled service can still have its first container.
      const Files = now?.Originals || getsPlainTasks(view, spec) ? filesOf(project, key) : [];
      if (Files.length === 0 && !now?.Originals) return [];
      const NeedsReadable = now?.Originals
        ? now.Originals.NeedsReadable
        : copyIds(now?.Spec.TaskTemplate?.ContainerSpec).size > 0;
      return [[name, { NodeID, Files, ...(NeedsReadable && { NeedsReadable }) }]];
    }),
  );
}

/**
 * Replaces a plain container that has copies, as after a rollback, or the files of another folder.
 * The first deployment after an upgrade replaces none.
 */
export function backToOriginals(view: View, plan: ServicePlan, all: StackOriginals): ServicePlan {
  const { name, spec, changes, current } = plan;
  const [service, wanted] = [view.byName("service", name), all[name]];
  if (!service?.Originals || !wanted) return plan;
  const container = service.Spec.TaskTemplate?.ContainerSpec;
  const [had, targets] = [originalsFor(service.Originals, container), copyIds(container)];
  const files = wanted.Files.filter(({ Target }) => targets.has(Target));
  const isHere = [...view.tasksOfService(service.ID)]
    .some(({ Plain, Kept, NodeID }) => Plain && Kept && NodeID === wanted.NodeID);
  if (!isHere || includesAll(originalsOn(wanted.NodeID, had), files)) return plan;
  const after = "mounted from the project's folder";
  return {
    ...plan,
    step: "update",
    spec: forced(spec),
    changes: [...changes, { field: "files", before: "", after, replaces: true }],
    replaces: current?.tasks ?? 0,
  };
}

/** Makes a service that the write changes run on the copies of its spec. */
export const onCopies = (view: View, write: Write): Write =>
  write.method === "service.update" && view.get("service", write.args.id)?.Originals
    ? { ...write, args: { ...write.args, onCopies: true } }
    : write;

/** Lets the originals stand for the edited copies too, which a restart is about to give the service. */
export function withEditedCopies(service: Service, files: ServiceFiles): Originals | undefined {
  const { Originals } = originalsFor(service.Originals, service.Spec.TaskTemplate?.ContainerSpec);
  const ids = copyIds(files);
  const edited = (Originals?.Files ?? []).filter(({ Target, CopyID }) => ids.get(Target) !== CopyID)
    .map((one) => ({ ...one, CopyID: ids.get(one.Target)! }));
  return edited.length > 0 ? { ...Originals!, Files: [...Originals!.Files, ...edited] } : undefined;
}

/** An original without the id of its copy stands for the copy that its service has now. */
export function storeOriginals(tx: Transaction, stack: string, all: StackOriginals): void {
  for (const [name, given] of Object.entries(all)) {
    const service = tx.byName("service", name);
    if (!service || stackOf(service) !== stack) continue;
    const ids = copyIds(service.Spec.TaskTemplate?.ContainerSpec);
    const Files = given.Files.map((one) => ({ CopyID: ids.get(one.Target) ?? "", ...one }));
    const Originals = { ...given, Files };
    if (JSON.stringify(trimmed(Originals)) === JSON.stringify(trimmed(service.Originals))) continue;
    tx.update("service", { ...service, Originals });
  }
}
