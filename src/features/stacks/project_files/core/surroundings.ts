/**
 * The facts about the cluster that decide where the bind mounts of a project go, and the questions
 * that the planning of these paths asks about them.
 */
import { slotsWithDataOn } from "@/src/core/data/location/places.ts";
import { nameOfPlace } from "@/src/core/data/waits/phrases.ts";
import { mountsOf } from "@/src/core/stack/convert/unnamed_volumes.ts";
import { type Bind, bindMountsOf } from "@/src/core/stack/project_files/project_paths.ts";
import {
  FOLDERS_LABEL,
  labelEntries,
  STACKS_FOLDER,
} from "@/src/model/containers/bind_settings.ts";
import type { Mount } from "@/src/model/containers/container_spec.ts";
import { isListedAsShared } from "@/src/model/data/shared_data.ts";
import { type Node, nodeName } from "@/src/model/nodes/node.ts";
import type { ServiceSpec } from "@/src/model/services/service_spec.ts";
import { stackService } from "@/src/model/stacks/compose_labels.ts";
import { nodeOfProject } from "@/src/model/stacks/project_home.ts";
import type { View } from "@/src/model/view.ts";
import { isFolderEntry } from "../../records/core/data_entries.ts";
import type { DeployRequest } from "../../request/request.model.ts";
import type { StackData } from "../../records/model/stack.ts";

export interface Surroundings {
  readonly stack: string;
  readonly nodes: readonly Node[];
  /**
   * The node that has the folder with the compose file. Undefined if no node has sent the files.
   */
  readonly here: Node | undefined;
  /**
   * The node on which the project's services run together. After a move, it differs from `here`.
   */
  readonly runsOn?: Node | undefined;
  /** Whether a node has the devices, the room and the ports for the whole project. */
  readonly isAble?: (node: Node) => boolean;
  /** Whether the files come from a folder of `fleet stack checkout`. */
  readonly isCheckedOut?: boolean;
  /** The services of all stacks. */
  readonly running: readonly ServiceSpec[];
  /** The data that tasks have used, newest first. It outlives `fleet down`. */
  readonly used: readonly UsedData[];
  /** The stack's list of folders, newest first. */
  readonly folders?: readonly ListedFolder[];
  /** The stack's earlier folders that are missing or empty on the project's node. */
  readonly gone?: readonly string[] | undefined;
}

/** The stack's record that a service mounts the node's folder `Source` at its path `Target`. */
interface ListedFolder {
  readonly Service: string;
  readonly Target: string;
  readonly Source: string;
  /** `./data`, as the file had it. */
  readonly Path?: string;
  /** The name of the node on which the folder began. */
  readonly Node?: string;
}

interface UsedData {
  /** A volume's name, or a folder's path. */
  readonly Name: string;
  readonly Node: string;
  readonly UsedAt?: string;
  /** The replicas, such as `shop_db.1`, whose last use of the data was on this node. */
  readonly UsedBy?: readonly string[];
}

/** @param folder the project's folder, if the client has sent the files from one */
export function surroundingsOf(
  view: View,
  stack: string,
  folder: DeployRequest["Folder"],
): Surroundings {
  const around = {
    stack,
    used: usedData(view),
    here: view.get("node", folder?.Node ?? ""),
    runsOn: nodeOfProject(view, stack),
    running: [...view.all("service")].map((service) => service.Spec),
    gone: folder?.Gone,
    isCheckedOut: folder?.CheckedOut !== undefined,
    nodes: [...view.all("node")],
  };
  const listed = view.get("stack", stack)?.Data.filter(isFolderEntry) ?? [];
  // A deployment from a folder brings the files along, so it can begin anew where nothing uses the
  // listed folder any more.
  const folders = folder ? listed.filter((entry) => !isForgotten(entry, around)) : listed;
  return { ...around, folders };
}

/** One entry for each volume or folder on each node, except on storage that the nodes share. */
function usedData(view: View): UsedData[] {
  return [...view.all("volume")].flatMap((volume) =>
    volume.Places.filter((place) => !place.Shared).map((place) => ({
      Name: volume.ID,
      Node: nameOfPlace(view, place),
      UsedAt: place.UsedAt ?? "",
      UsedBy: slotsWithDataOn(volume, place.NodeID),
    }))
  ).sort((a, b) => a.UsedAt > b.UsedAt ? -1 : 1);
}

/**
 * Whether the folder is on another node than the project, and no record or service refers to it.
 */
function isForgotten({ Source, Node }: StackData, { here, used, running }: Surroundings): boolean {
  if (Source.startsWith(`${STACKS_FOLDER}/`)) return false;
  if (here && Node === nodeName(here)) return false;
  if (used.some((data) => data.Name === Source)) return false;
  return !running.flatMap(mountsOf).some((mount) => mount.Source === Source);
}

/** The spec of the mount's service before this deployment. */
export function currentSpec(bind: Bind, { stack, running }: Surroundings): ServiceSpec | undefined {
  return running.find((spec) => spec.Name === stackService(stack, bind.service));
}

/** What the service mounts at the same target before this deployment. */
export function currentMount(bind: Bind, around: Surroundings): Mount | undefined {
  return bindMountsOf(currentSpec(bind, around)).find((mount) => mount.Target === bind.use.target);
}

/** The name of the node on which the folder of {@link currentMount} began. */
export function currentFirstNode(bind: Bind, around: Surroundings): string | undefined {
  const nodesByFolder = labelEntries(currentSpec(bind, around)?.Labels, FOLDERS_LABEL);
  return nodesByFolder?.get(currentMount(bind, around)?.Source ?? "");
}

/** Whether the path is in the folder that fleet keeps on the nodes for this stack. */
export function isInStackFolder(path: string, { stack }: Surroundings): boolean {
  return `${path}/`.startsWith(`${STACKS_FOLDER}/${stack}/`);
}

/** Whether the mount's service runs on every node. */
export const isGlobal = ({ entry }: Bind): boolean =>
  entry.deploy?.mode?.startsWith("global") ?? false;

/** Whether a label of the service says that all nodes share this path. */
export const isShared = ({ entry, use, path }: Bind): boolean =>
  isListedAsShared(entry.deploy?.labels, { name: path.source, target: use.target ?? "" });
