/** Which tasks a node starts by itself while it has heard from no manager. */
import { hasFixedAddress } from "../../model/networks/endpoint_options.ts";
import { readsProxyFolder } from "../../model/domains/proxy_folder.ts";
import { partOf } from "../../model/project_files/packed_files.ts";
import type { Assignment } from "../../model/calls/session.ts";
import type { Task } from "../../model/tasks/task.ts";
import { dataTitle, writtenSources } from "../../model/data/task_data.ts";
import { runsAtMostOnce } from "../../model/tasks/task_endings.ts";
import { specOf } from "./restart.ts";

/** Assignments by `kind/id`. */
export type AssignmentSet = ReadonlyMap<string, Assignment>;

/** Each new kind must be listed here: `memory` outlasts the agent, and `disk` also a reboot. */
const KEPT: Record<Assignment["kind"], "never" | "memory" | "disk"> = {
  task: "never",
  secret: "never",
  certificate: "memory",
  config: "disk",
  network: "disk",
  endpoint: "disk",
  service: "disk",
  web: "disk",
  receiver: "disk",
  anchor: "disk",
  // The node keeps this beside its volumes.
  data: "never",
  floating: "disk",
  closed: "disk",
  limits: "disk",
  stamp: "disk",
};

export const isKept = ({ kind }: Pick<Assignment, "kind">): boolean =>
  (KEPT[kind] ?? "never") !== "never";

/** What may be on a disk. The data key is on the same disk, so sealing protects no other key. */
export function withoutKeys(items: readonly Assignment[]): Assignment[] {
  const hasCertificates = items.some(({ kind }) => kind === "certificate");
  return items.flatMap((item): Assignment[] => {
    if (KEPT[item.kind] !== "disk" || (item.kind === "web" && hasCertificates)) return [];
    if (item.kind !== "network" || !item.network.encryption) return [item];
    // The network stays for its containers. Without peers, nothing leaves the node.
    const encryption = { keys: [], primary: 0 };
    return [{ ...item, network: { ...item.network, encryption, peers: [] } }];
  });
}

/** Why a task must not start at all: the managers may be alive, and may have replaced it. */
export function reasonNotToStart(
  task: Task,
  last: AssignmentSet,
  isLeased = false,
): string | undefined {
  const [written] = writtenSources(task.Spec);
  if (written !== undefined && !isLeased && !last.has(`anchor/${task.ID}`)) {
    return `another node may now use its data, such as ${dataTitle(written)}`;
  }
  if (hasFixedAddress(task.Spec)) return "another node may have taken over its fixed address";
  for (const { NetworkID } of task.NetworksAttachments ?? []) {
    const item = last.get(`network/${NetworkID}`);
    if (item?.kind === "network" && item.network.encryption?.keys.length === 0) {
      return `the keys of network ${item.network.name} are not kept on disk`;
    }
  }
  return undefined;
}

/** Why a task that a reboot has ended must not start again. */
export function reasonNotToResume(task: Task, last: AssignmentSet): string | undefined {
  const container = task.Spec.ContainerSpec;
  if (task.DesiredState !== "running") return "only a manager repeats a job";
  if (runsAtMostOnce(specOf(task))) return "its restart condition is none";
  // A project's files travel as secrets, but are unpacked on the disk.
  const secret = container?.Secrets?.find(({ File }) => !partOf(File?.Name));
  if (secret) return `its secret ${secret.SecretName} is not kept on disk`;
  if (readsProxyFolder(container) && !last.has(`web/${task.ServiceID}`)) {
    return "the keys of the domains' certificates are not kept on disk";
  }
  return reasonNotToStart(task, last);
}
