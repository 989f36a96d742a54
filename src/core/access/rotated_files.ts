import {
  fileIds,
  type FileKind,
  SUPERSEDED_LABEL,
  withVersions,
} from "../../model/files/file_versions.ts";
import type { ServiceSpec } from "../../model/services/service_spec.ts";
import type { View } from "../../model/view.ts";
import { stackOf } from "./uses.ts";

/**
 * Returns `previous` with the versions of secrets and configs that `current` uses. A rollback that
 * undoes or repeats a rotation then counts as no gain.
 */
export function withoutRotations(
  view: View,
  previous: ServiceSpec,
  current: ServiceSpec,
): ServiceSpec {
  let spec = previous;
  for (const kind of ["secret", "config"] as const) {
    const used = fileIds(current.TaskTemplate?.ContainerSpec, kind);
    const older = new Map(used.map((id) => [nextVersion(view, kind, id), id]));
    for (const id of fileIds(previous.TaskTemplate?.ContainerSpec, kind)) {
      const other = older.get(id) ?? nextVersion(view, kind, id);
      if (other !== undefined && used.includes(other)) spec = withVersions(spec, kind, id, other);
    }
  }
  return spec;
}

/** Deployers can write the label on their own objects, so it counts only within one stack. */
function nextVersion(view: View, kind: FileKind, id: string): string | undefined {
  const labels = view.get(kind, id)?.Spec.Labels;
  const next = view.get(kind, labels?.[SUPERSEDED_LABEL] ?? "");
  return stackOf(next?.Spec.Labels) === stackOf(labels) ? next?.ID : undefined;
}
