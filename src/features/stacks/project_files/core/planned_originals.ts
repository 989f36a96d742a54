/** Decides which originals a deployment grants to its services, or withdraws from them. */
import type { ServicePlan } from "@/src/core/stack/plan/plan.ts";
import { originalFiles } from "@/src/core/stack/project_files/original_files.ts";
import type { StackFile } from "@/src/core/stack/stack_file.ts";
import { mountsInPlace } from "@/src/model/containers/plain.ts";
import { copyIds, withoutSecretFiles } from "@/src/model/project_files/originals.ts";
import type { Originals } from "@/src/model/project_files/originals_schema.ts";
import type { Service } from "@/src/model/services/service.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { followsCompose, stackService } from "@/src/model/stacks/compose_labels.ts";
import type { View } from "@/src/model/view.ts";
import type { Write } from "../../writes/write.model.ts";
import type { PlannedBind } from "./planned_bind.ts";

/** By the names of services. */
export type StackOriginals = Readonly<Record<string, Originals>>;

interface Project {
  readonly stack: string;
  readonly file: StackFile;
  readonly binds: readonly PlannedBind[];
  /** The secrets whose files have a replaced value. */
  readonly keptSecrets: readonly string[];
  /** The node that has the project's folder. */
  readonly NodeID: string;
  readonly Folder: { readonly Path: string; readonly Home: string; readonly CheckedOut?: number };
}

/**
 * The originals that a deployment from the project's folder grants, still without the ids of their
 * copies.
 */
export function plannedOriginals(
  view: View,
  project: Project,
  services: readonly ServicePlan[],
): StackOriginals {
  const specs = new Map(services.map(({ name, spec }) => [name, spec]));
  const planned: Record<string, Originals> = {};
  for (const key of Object.keys(project.file.services)) {
    const name = stackService(project.stack, key);
    const spec = specs.get(name);
    const originals = spec && plannedForService(view, project, key, spec);
    if (originals) planned[name] = originals;
  }
  return planned;
}

/**
 * The new originals of the service `key` of the compose file. Undefined if it has none and gets
 * none. A service that has some always gets a new list, because an empty list withdraws them.
 */
function plannedForService(
  view: View,
  project: Project,
  key: string,
  spec: ServiceSpec,
): Originals | undefined {
  const current = view.byName("service", stackService(project.stack, key));
  if (!followsCompose(spec.Labels) && !current?.Originals) return undefined;
  // A planned mount without a `source` on a node is one that a copy replaces.
  const copied = project.binds.filter((bind) => bind.service === key && !bind.source);
  const Files = originalFiles(project, key, copied.map((bind) => bind.use));
  if (Files.length === 0 && !current?.Originals) return undefined;
  const originals = withoutSecretFiles(
    { NodeID: project.NodeID, Files },
    spec.TaskTemplate?.ContainerSpec,
    project.keptSecrets,
  );
  // A checkout may have given a private file another owner than the container expects.
  const needsReadable = project.Folder.CheckedOut !== undefined ||
    beginsOnCopies(current, spec);
  return needsReadable ? { ...originals, NeedsReadable: true } : originals;
}

/**
 * Whether the service's first containers had copies, or will have them. Such a service may rely on
 * the copies being readable for all users (`NeedsReadable`). The answer never changes.
 */
function beginsOnCopies(current: Service | undefined, spec: ServiceSpec): boolean {
  if (current?.Originals) return current.Originals.NeedsReadable === true;
  const hasCopies = copyIds(current?.Spec.TaskTemplate?.ContainerSpec).size > 0;
  // `mountsInPlace` is false for a spec that cannot have originals, as with several replicas.
  return hasCopies || !mountsInPlace(spec);
}

/**
 * Makes an update of a service also withdraw its originals. Other writes are returned as they are.
 */
export function onCopies(view: View, write: Write): Write {
  if (write.method !== "service.update") return write;
  if (!view.get("service", write.args.id)?.Originals) return write;
  return { ...write, args: { ...write.args, onCopies: true } };
}
