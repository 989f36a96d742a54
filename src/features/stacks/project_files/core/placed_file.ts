/**
 * Writes the plan for a project's bind mounts into its compose file. The result needs no project
 * folder, so the cluster can keep it and roll back to it.
 */
import type { ServiceEntry, StackFile, VolumeUse } from "@/src/core/stack/stack_file.ts";
import { FOLDERS_LABEL } from "@/src/model/containers/bind_settings.ts";
import { cleanPath } from "@/src/model/data/task_data.ts";
import { VOLUMES_LABEL } from "@/src/model/data/volume.ts";
import { ownLabel } from "@/src/model/labels/own_labels.ts";
import { partTarget } from "@/src/model/project_files/packed_files.ts";
import type { PlannedBind } from "./planned_bind.ts";

/** The names of the secrets that hold each travelling path in pieces, by its absolute path. */
type SecretNames = ReadonlyMap<string, readonly string[]>;

export function placedFile(
  file: StackFile,
  binds: readonly PlannedBind[],
  secretNames: SecretNames,
): StackFile {
  const services = { ...file.services };
  for (const [key, ofService] of Map.groupBy(binds, (bind) => bind.service)) {
    services[key] = placedService(services[key]!, ofService, secretNames);
  }
  const secrets = { ...file.secrets };
  for (const name of [...secretNames.values()].flat()) secrets[name] = { name, external: true };
  return { ...file, services, secrets };
}

function placedService(
  entry: ServiceEntry,
  binds: readonly PlannedBind[],
  secretNames: SecretNames,
): ServiceEntry {
  // The plan adds the mounts of hollow folders.
  const uses = new Set([...entry.volumes ?? [], ...binds.map(({ use }) => use)]);
  const volumes = [...uses].flatMap((use) => placedMount(use, binds) ?? []);
  const secrets = binds.filter((bind) => bind.travels).flatMap(({ path, use }) =>
    secretNames.get(path.source)!.map((source, part) => ({
      source,
      target: partTarget(cleanPath(use.target ?? ""), part),
    }))
  );
  const labels = placedLabels(entry, binds);
  return {
    ...entry,
    volumes,
    ...(secrets.length > 0 ? { secrets: [...entry.secrets ?? [], ...secrets] } : {}),
    ...(Object.keys(labels).length > 0 ? { deploy: { ...entry.deploy, labels } } : {}),
  };
}

/** The mount with its path on the node. Undefined if a read-only copy replaces the mount. */
function placedMount(use: VolumeUse, binds: readonly PlannedBind[]): VolumeUse | undefined {
  const planned = binds.find((bind) => bind.use === use);
  if (!planned) return use;
  if (planned.source === undefined) return undefined;
  const placed = { ...use, source: planned.source };
  return planned.creates ? { ...placed, bind: { ...use.bind, create_host_path: true } } : placed;
}

/** Adds the labels that keep the service on the node of its folders. */
function placedLabels(entry: ServiceEntry, binds: readonly PlannedBind[]): Record<string, string> {
  const labels: Record<string, string> = { ...entry.deploy?.labels };
  const firstNodes = binds.flatMap(({ source, node }) => node ? [[source, node]] : []).sort();
  if (firstNodes.length > 0) labels[FOLDERS_LABEL] = JSON.stringify(Object.fromEntries(firstNodes));
  // The policy `stay` keeps the service with its folder. Under the policy `anywhere`, the service
  // could start on another node, which would create the folder again, empty.
  const mustStay = firstNodes.length > 0 || binds.some((bind) => bind.creates || bind.stays);
  if (!mustStay || ownLabel(entry.deploy?.labels, VOLUMES_LABEL)) return labels;
  return { ...labels, [VOLUMES_LABEL]: "stay" };
}
