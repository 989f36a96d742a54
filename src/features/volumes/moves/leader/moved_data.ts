/**
 * After a move, asks the source node to set the old data aside, so that no task can start on it.
 */
import { untilBeat } from "@/src/base/clock.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { timeMs } from "@/src/model/meta.ts";
import { MOVED_KEPT_MS, type Volume } from "@/src/model/data/volume.ts";
import { DATA_CALLS } from "../../jobs/data_calls.model.ts";
import { noteFailure, type VolumeWork } from "../../jobs/volume_work.leader.ts";
import { reservationOf, reservedMove } from "@/src/core/data/jobs/reservation.ts";
import { isSharedFolder } from "@/src/core/data/location/current_data.ts";
import { stayingWithProject } from "../../inventory/core/inner_folders.ts";

const ASK_EVERY_MS = 60_000;

/**
 * Whether the data on the source of the last move is obsolete: that move has succeeded, no other
 * move runs, and no task or job has used the data on the source since.
 */
function isMovedAway(volume: Volume): boolean {
  const lastMove = volume.LastMove;
  if (lastMove === undefined || lastMove.Problem !== undefined || reservedMove(volume)) {
    return false;
  }
  // A reservation is the claim of a running job, such as a restore, to the data on one node.
  if (reservationOf(volume)?.NodeID === lastMove.From) return false;
  // `Places` has an entry for each node with the volume. `UsedAt` is a task's last start there.
  return !volume.Places.some(({ NodeID, UsedAt = "" }) =>
    NodeID === lastMove.From && UsedAt > lastMove.At
  );
}

/**
 * Whether the app has lost the moved data since the last move, or has gone back to older data. The
 * source's old data may then have writes that exist nowhere else.
 */
function hasLostMovedWrites({ LastMove, LastRestore, Places }: Volume): boolean {
  const movedAt = LastMove!.At;
  if (LastRestore && LastRestore.Problem === undefined && LastRestore.At > movedAt) return true;
  return Places.some(({ NodeID, FromCopy, AnewAt = "", Dismissed }) => {
    const isOfOlderCopy = !!FromCopy && FromCopy.At < movedAt && (FromCopy.LostAt ?? "") > movedAt;
    return isOfOlderCopy || AnewAt > movedAt || (Dismissed && NodeID === LastMove!.To);
  });
}

/**
 * Has the source of each recent move set its data aside. The store does not record that this is
 * done: a new leader asks again, and the node knows which data it has sent in which move.
 */
export class MovedData {
  readonly #work: VolumeWork;
  /** For each volume's name, the move that its source was last asked about, and what was asked. */
  #asked = new Map<string, string>();

  constructor(work: VolumeWork) {
    this.#work = work;
  }

  start(signal: AbortSignal): void {
    const { clock } = this.#work.options;
    let cancel = () => {};
    const regularly = () => {
      void this.askSources(signal);
      cancel = clock.after(untilBeat(clock, ASK_EVERY_MS), regularly);
    };
    signal.addEventListener("abort", () => cancel(), { once: true });
    regularly();
  }

  /** Asks the sources that were not asked yet, one at a time. Never fails. */
  async askSources(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#work.options;
    // After `MOVED_KEPT_MS` the old data would have expired, so older moves are left alone.
    const recent = [...store.all("volume")]
      .filter(({ LastMove }) => LastMove && clock.now() - timeMs(LastMove.At) < MOVED_KEPT_MS)
      .map(({ ID }) => ID)
      .sort();
    this.#asked = new Map([...this.#asked].filter(([name]) => recent.includes(name)));
    for (const name of recent) {
      const volume = store.get("volume", name);
      if (signal.aborted || !volume || !isMovedAway(volume)) continue;
      // A label can have come since the move. The source's folder is then in use again.
      if (isSharedFolder(store, name)) continue;
      const { ID: id, From: from } = volume.LastMove!;
      const moved = recent.filter((other) => store.get("volume", other)?.LastMove?.ID === id);
      if (stayingWithProject(store, moved, from).includes(name)) continue;
      const source = store.get("node", from);
      const mustKeep = hasLostMovedWrites(volume);
      const request = `${id} ${mustKeep}`;
      if (source?.Status.State !== "ready" || this.#asked.get(name) === request) continue;
      this.#asked.set(name, request);
      const { options } = this.#work;
      try {
        await callNode(options, from, DATA_CALLS["data-leave"], { name, move: id }, { signal });
        if (mustKeep) await callNode(options, from, DATA_CALLS["moved-keep"], { name }, { signal });
      } catch (error) {
        this.#asked.delete(name);
        noteFailure(options, "the old data of a moved volume stays", error);
      }
    }
  }
}
