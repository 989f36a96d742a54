import { reportVolumes } from "../../core/control/volumes.ts";
import type { ControlContext } from "../../core/control/context.ts";
import { Transaction } from "../../core/store/transaction.ts";
import { decodeFromNode } from "../../model/from_agent.ts";
import { list, str } from "../../model/json.ts";
import { localVolumes, VOLUME_NEWS_MS, volumesFingerprint } from "../../model/volume.ts";
import type { Volume } from "../../model/volume.ts";
import type { Applied } from "../../model/view.ts";
import { noteFailure } from "./work.ts";
import type { VolumeWork } from "./work.ts";

/**
 * How often the leader polls the nodes that send no fingerprint of their volumes, such as nodes of
 * an older version. Volumes can be created and removed outside fleet.
 */
const ASK_EVERY_MS = 60_000;
/** A node's fingerprint spares the node from being polled for this long. */
const FRESH_MS = 1.5 * VOLUME_NEWS_MS;
/** The leader ignores a fingerprint that follows the node's last one sooner than this. */
const LEAST_GAP_MS = 5_000;
const ASK_TIMEOUT_MS = 15_000;
/** Maximum number of nodes that are polled concurrently. */
const MAX_ASKED = 16;

/** Keeps the store's list of each node's volumes up to date. */
export class VolumeReports {
  readonly #work: VolumeWork;
  readonly #waiting = new Set<string>();
  /** When each node last sent a fingerprint. Each poll drops the entries that are too old. */
  readonly #toldAt = new Map<string, number>();
  #asked = 0;

  constructor(work: VolumeWork) {
    this.#work = work;
  }

  start(signal: AbortSignal): void {
    const { store, clock } = this.#work.options;
    const unsubscribe = store.onApply((changes) => {
      for (const change of changes) this.#look(change);
      this.#next(signal);
    }, ["node", "task"]);
    let cancel = () => {};
    const regularly = () => {
      const oldest = clock.monotonic() - FRESH_MS;
      for (const [id, at] of this.#toldAt) if (at < oldest) this.#toldAt.delete(id);
      for (const { ID } of store.all("node")) if (!this.#toldAt.has(ID)) this.#waiting.add(ID);
      this.#next(signal);
      cancel = clock.after(ASK_EVERY_MS, regularly);
    };
    signal.addEventListener("abort", () => {
      unsubscribe();
      cancel();
    }, { once: true });
    regularly();
  }

  /**
   * Takes the fingerprint of a node's volumes, and asks the node for its list only if the store may
   * be out of date. Asking is expensive, because the node must open a new TLS connection.
   */
  told(nodeId: string, fingerprint: number, signal: AbortSignal): void {
    const { clock } = this.#work.options;
    if (clock.monotonic() - (this.#toldAt.get(nodeId) ?? -Infinity) < LEAST_GAP_MS) return;
    this.#toldAt.set(nodeId, clock.monotonic());
    const names = this.#storedOn(nodeId).map(({ ID }) => ID);
    try {
      if (fingerprint === volumesFingerprint(names) && !this.#wouldChange(nodeId, names)) return;
    } catch (error) {
      return noteFailure(this.#work.options, "a node's volumes were not compared", error);
    }
    this.#waiting.add(nodeId);
    this.#next(signal);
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
    const { store, perform } = this.#work.options;
    const limit = AbortSignal.any([signal, AbortSignal.timeout(ASK_TIMEOUT_MS)]);
    const asked = store.index;
    const answer = await this.#work.ask<unknown>(nodeId, "volumes", {}, limit);
    const found = decodeFromNode(list(str), answer, "volumes");
    const volumes = [...this.#changing(nodeId, asked), ...found];
    if (this.#wouldChange(nodeId, volumes)) await perform("volume.report", { nodeId, volumes });
  }

  /**
   * Whether reporting these volumes would change the store. A report also records which tasks use
   * the volumes, so it can change the store even if the names are the same.
   * @throws FleetError while a manager is too old to know volumes
   */
  #wouldChange(nodeId: string, volumes: readonly string[]): boolean {
    const { store, clock } = this.#work.options;
    const trial = new Transaction(store, clock.now());
    reportVolumes({ tx: trial } as ControlContext, { nodeId, volumes });
    return trial.size > 0;
  }

  #storedOn(nodeId: string): Volume[] {
    return [...this.#work.options.store.all("volume")]
      .filter(({ Places }) => Places.some(({ NodeID }) => NodeID === nodeId));
  }

  /**
   * Returns the volumes that count as present on the node even if the node's response omits them.
   * A volume counts if it changed after the request was sent (at store index `asked`), because its
   * data may only just have arrived. It also counts while a restore may be replacing its data.
   */
  #changing(nodeId: string, asked: number): string[] {
    return this.#storedOn(nodeId)
      .filter(({ Version, Job }) => Version.Index > asked || Job?.Phase === "stop")
      .map(({ ID }) => ID);
  }
}
