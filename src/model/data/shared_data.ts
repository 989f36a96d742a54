/**
 * Reads the service label `fleet.volumes.shared`. It lists, with commas, the mounts that the
 * service's replicas use together on purpose. An entry is a volume's name, a folder on the node, or
 * a path in the container.
 */
import { ownLabel } from "../labels/own_labels.ts";
import { cleanPath, type DataMount, isFolder } from "./task_data.ts";
import { SHARED_DATA_LABEL } from "./volume.ts";

type Labels = Readonly<Record<string, string>> | undefined;
type NamedMount = Pick<DataMount, "name" | "target">;

export const sharedEntries = (labels: Labels): string[] =>
  (ownLabel(labels, SHARED_DATA_LABEL) ?? "").split(",").map((word) => word.trim()).filter(Boolean);

/** Whether an entry names the mount by its source, with or without the stack, or by its target. */
export function namesMount(labels: Labels, entry: string, { name, target }: NamedMount): boolean {
  if (isFolder(entry)) {
    const path = cleanPath(entry);
    return path === name || path === cleanPath(target);
  }
  const stack = labels?.["com.docker.stack.namespace"];
  return entry === name || `${stack}_${entry}` === name;
}

export const isListedAsShared = (labels: Labels, mount: NamedMount): boolean =>
  sharedEntries(labels).some((entry) => namesMount(labels, entry, mount));
