import { reportVolumes } from "../../core/control/volumes.ts";
import type { ControlContext } from "../../core/control/context.ts";
import { Transaction } from "../../core/store/transaction.ts";
import { decodeFromNode } from "../../model/from_agent.ts";
import { list, str } from "../../model/json.ts";
import { localVolumes } from "../../model/volume.ts";
import type { Applied } from "../../model/view.ts";
import { noteFailure } from "./work.ts";
import type { VolumeWork } from "./work.ts";

/**
 * How often the leader polls every node for its volumes. Polling is needed because volumes can be
 * created and removed outside fleet.
 */
const ASK_EVERY_MS = 60_000;
const ASK_TIMEOUT_MS = 15_000;
/** Maximum number of nodes that are polled concurrently. */
const MAX_ASKED = 16;

/** Keeps the store's list of each node's volumes up to date. */
export class VolumeReports {
  readonly #work: VolumeWork;
  readonly #waiting = new Set<string>();
  #asked = 0;

  constructor(work: VolumeWork) {
    this.#work = work;
  }

  start(signal: AbortSignal): void {
    const { store, clock } = this.#work.options;
    const unsubscribe = store.onApply((changes) => {
      for (const change of changes) this.#look(change);
      this.#next(signal);
    });
    let cancel = () => {};
    const regularly = () => {
      for (const { ID } of store.all("node")) this.#waiting.add(ID);
      this.#next(signal);
      cancel = clock.after(ASK_EVERY_MS, regularly);
    };
    signal.addEventListener("abort", () => {
      unsubscribe();
      cancel();
    }, { once: true });
    regularly();
  }

  #look(change: Applied): void {
    if (change.table === "node") {
      const { ID, Status, Description } = change.object;
      const isBack = Status.State === "ready" && (change.previous?.Status.State !== "ready" ||
        !change.previous.Description?.Volumes && Description?.Volumes !== undefined);
      if (isBack) this.#waiting.add(ID);
    } else if (change.table === "task") {
      const { Status, NodeID } = change.object;
      const starts = Status.State === "running" && change.previous?.Status.State !== "running";
      if (starts && NodeID !== undefined && localVolumes(change.object).length > 0) {
        this.#waiting.add(NodeID);
      }
    }
  }

  #next(signal: AbortSignal): void {
    const { store } = this.#work.options;
    for (const id of this.#waiting) {
      if (this.#asked >= MAX_ASKED || signal.aborted) return;
      this.#waiting.delete(id);
      const node = store.get("node", id);
      if (node?.Status.State !== "ready" || !node.Description?.Volumes) continue;
      this.#asked++;
      this.#ask(id, signal)
        .catch((error: unknown) =>
          noteFailure(this.#work.options, "a node did not list its volumes", error)
        )
        .finally(() => {
          this.#asked--;
          this.#next(signal);
        });
    }
  }

  async #ask(nodeId: string, signal: AbortSignal): Promise<void> {
    const { store, clock, perform } = this.#work.options;
    const limit = AbortSignal.any([signal, AbortSignal.timeout(ASK_TIMEOUT_MS)]);
    const asked = store.index;
    const answer = await this.#work.ask<unknown>(nodeId, "volumes", {}, limit);
    const found = decodeFromNode(list(str), answer, "volumes");
    const volumes = [...this.#changing(nodeId, asked), ...found];
    const trial = new Transaction(store, clock.now());
    reportVolumes({ tx: trial } as ControlContext, { nodeId, volumes });
    if (trial.size > 0) await perform("volume.report", { nodeId, volumes });
  }

  /**
   * Returns the volumes that count as present on the node even if the node's response omits them.
   * A volume counts if it changed after the request was sent (at store index `asked`), because its
   * data may only just have arrived. It also counts while a restore may be replacing its data.
   */
  #changing(nodeId: string, asked: number): string[] {
    return [...this.#work.options.store.all("volume")].filter(({ Places, Version, Job }) =>
      Places.some(({ NodeID }) => NodeID === nodeId) &&
      (Version.Index > asked || Job?.Phase === "stop")
    ).map(({ ID }) => ID);
  }
}
