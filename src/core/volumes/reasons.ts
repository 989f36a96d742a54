import { shellWord } from "../../base/shell_words.ts";
import { timeMs } from "../../model/meta.ts";
import { isAwaited, nodeName } from "../../model/node.ts";
import type { Task } from "../../model/task.ts";
import type { View } from "../../model/view.ts";
import { localVolumes } from "../../model/volume.ts";
import { usableCopy } from "./copies.ts";
import type { Home } from "./home.ts";

const DAY_MS = 24 * 60 * 60_000;

/** Formats a time as `14:02 UTC`, preceded by the date if the time is at least a day ago. */
function clockText(time: string, nowMs: number): string {
  const [date = "", clock = ""] = time.split("T");
  const minute = `${clock.slice(0, 5)} UTC`;
  return nowMs - timeMs(time) < DAY_MS ? minute : `${date} ${minute}`;
}

export function nameOfNode(view: View, id: string): string {
  const node = view.get("node", id);
  return node ? nodeName(node) : id;
}

/**
 * Returns a message that explains why a task is waiting for its volume, and what the user can do.
 * `refusal` is the reason why the node that holds the volume cannot take the task now.
 */
export function waitsForData(
  view: View,
  { volume, nodeId }: Home,
  refusal: string,
  nowMs: number,
): string {
  const node = view.get("node", nodeId);
  const name = nameOfNode(view, nodeId);
  const word = shellWord(volume);
  const waits = `waits for volume ${volume} on ${name}`;
  if (!node) return waits;
  const availability = node.Spec.Availability ?? "active";
  if (isAwaited(node)) return `${waits}, which has not reported yet`;
  if (node.Status.State !== "ready") {
    const since = node.DownSince === undefined ? "" : ` since ${clockText(node.DownSince, nowMs)}`;
    return `${waits}, which is ${node.Status.State}${since}; ${
      takeOver(view, volume, nowMs)
    }start empty: fleet volume reset ${word}`;
  }
  if (availability !== "active") {
    return `${waits}, which takes no tasks (${availability}): fleet volume move ${word} NODE`;
  }
  return `${waits}: ${refusal}`;
}

/** Explains why a task is waiting when its volumes are on different nodes. */
export function apart(view: View, [home, other]: readonly [Home, Home], nowMs: number): string {
  const lost = [other, home].find(({ nodeId }) =>
    view.get("node", nodeId)?.Status.State !== "ready"
  );
  if (lost) return waitsForData(view, lost, "", nowMs);
  const here = nameOfNode(view, home.nodeId);
  return `its volumes are on different nodes (${home.volume} on ${here}, ${other.volume} on ${
    nameOfNode(view, other.nodeId)
  }): fleet volume move ${shellWord(other.volume)} ${shellWord(here)}`;
}

function takeOver(view: View, name: string, nowMs: number): string {
  const volume = view.get("volume", name);
  const copy = volume && usableCopy(view, volume);
  if (!copy) return "";
  const place = nameOfNode(view, copy.NodeID);
  return `start from the copy of ${clockText(copy.At, nowMs)} on ${place}: fleet volume use-copy ${
    shellWord(name)
  }; `;
}

/**
 * Returns a warning if a running task started without a volume's newest data, or started from a
 * copy because the original data was lost. Otherwise returns undefined.
 */
export function dataNote(view: View, task: Task): string | undefined {
  if (task.NodeID === undefined || task.Status.State !== "running") return undefined;
  for (const name of localVolumes(task)) {
    const place = view.get("volume", name)?.Places.find(({ NodeID }) => NodeID === task.NodeID);
    const word = shellWord(name);
    if (place?.NewerOn !== undefined && view.get("node", place.NewerOn)) {
      const [from, here] = [place.NewerOn, task.NodeID].map((id) => nameOfNode(view, id));
      return `started without the data of volume ${name}, which is on ${from}: fleet volume move --from ${
        shellWord(from!)
      } ${word} ${shellWord(here!)}`;
    }
    if (place?.FromCopy) {
      const { At, LostAt } = place.FromCopy;
      const lost = LostAt === undefined ? undefined : timeMs(LostAt) - timeMs(At);
      return `volume ${name} is a copy of ${At.slice(0, 19).replace("T", " ")} UTC${
        lost === undefined || lost < 0 ? "" : `, ${ageText(lost)} older than what was lost`
      }`;
    }
  }
  return undefined;
}

function ageText(ms: number): string {
  const seconds = Math.round(ms / 1000);
  return seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`;
}
