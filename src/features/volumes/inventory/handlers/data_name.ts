/**
 * Translates the name in a request into the name by which tasks know the data. The two differ for a
 * volume with `o=bind`, and for a path through a symbolic link. A job under the other name would
 * stop no task.
 */
import type { Backend } from "@/src/api/backend.ts";
import { nodeLink } from "@/src/api/node_answer.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { cleanPath, dataTitle, isDataName, isFolder } from "@/src/model/data/task_data.ts";
import type { View } from "@/src/model/view.ts";
import type { Volume } from "@/src/model/data/volume.ts";
import { placeOn } from "@/src/core/data/location/places.ts";
import { boundVolumes, isTasksName } from "../core/aliases.ts";
import { DATA_CALLS } from "../../jobs/data_calls.model.ts";
import { reservationOf } from "@/src/core/data/jobs/reservation.ts";
import { FleetError } from "@/src/base/errors.ts";

/** A request to a node names this many characters of folders at most. */
const MAX_FOLDERS_CHARS = 4_000;

/** A node that may have the data under another name, with the names that its tasks use. */
interface Candidate {
  readonly nodeId: string;
  readonly usedNames: readonly string[];
}

/**
 * Returns the name that tasks use for the data that a person calls `given`. If the store does not
 * tell, the nodes resolve their links. Without exactly one such name, the given one stays.
 * @param isMeant if the given name has a record, and this returns a truthy value for it, the name
 * is not translated. By default, that is so while a job works on the record.
 */
export async function dataNameOf(
  backend: Backend,
  given: string,
  signal: AbortSignal,
  isMeant: (volume: Volume) => unknown = reservationOf,
): Promise<string> {
  const name = isFolder(given) ? cleanPath(given) : given;
  if (!isDataName(name)) return given;
  const { value: nameOrCandidates } = await backend.read((view) =>
    nameInStore(view, name, isMeant) ?? candidateNodes(view, name)
  );
  if (typeof nameOrCandidates === "string") return nameOrCandidates;
  const answers = await Promise.all(
    nameOrCandidates.map((candidate) => usedAliases(backend, candidate, name, signal)),
  );
  const aliases = [...new Set(answers.flat())];
  return aliases.length === 1 ? aliases[0]! : name;
}

/** The name that tasks use, or undefined if only the nodes can tell. */
function nameInStore(
  view: View,
  name: string,
  isMeant: (volume: Volume) => unknown,
): string | undefined {
  const volume = view.get("volume", name);
  if (volume && isMeant(volume)) return name;
  const folder = boundVolumes(view).get(name);
  if (folder !== undefined) return folder;
  return isTasksName(view, name) ? name : undefined;
}

function candidateNodes(view: View, name: string): Candidate[] {
  const record = view.get("volume", name);
  const volumes = [...view.all("volume")];
  const mayHaveData = (nodeId: string) => !record?.Places.length || placeOn(record, nodeId);
  const namesUsedOn = (nodeId: string) =>
    volumes.filter((volume) => placeOn(volume, nodeId)?.Users?.length).map(({ ID }) => ID);
  return [...view.all("node")]
    .filter((node) => node.Status.State === "ready" && mayHaveData(node.ID))
    .map(({ ID }) => ({ nodeId: ID, usedNames: namesUsedOn(ID) }))
    .filter(({ usedNames }) => usedNames.length > 0);
}

/** Asks a node which of the names that its tasks use lead to the same data as `name`. */
async function usedAliases(
  backend: Backend,
  { nodeId, usedNames }: Candidate,
  name: string,
  signal: AbortSignal,
): Promise<string[]> {
  const args = { name, folders: foldersForRequest(usedNames) };
  const call = DATA_CALLS["data-aliases"];
  // A failure can be ignored, because a job on a node that does not answer fails anyway.
  const aliases = await callNode(nodeLink(backend), nodeId, call, args, { signal }).catch(() => []);
  return aliases.filter((alias) => usedNames.includes(alias));
}

/** The folders among `names`, as far as they fit in one request to a node. */
export function foldersForRequest(names: readonly string[]): string[] {
  const folders: string[] = [];
  let chars = 0;
  for (const folder of names.filter(isFolder)) {
    chars += folder.length;
    if (chars > MAX_FOLDERS_CHARS) break;
    folders.push(folder);
  }
  return folders;
}

/** The record under a name that a request has given. @throws FleetError not-found */
export function foundVolume(view: View, name: string): Volume {
  const volume = view.get("volume", name);
  if (volume) return volume;
  throw new FleetError("not-found", `${dataTitle(name)} not found: no node has data of it`);
}
