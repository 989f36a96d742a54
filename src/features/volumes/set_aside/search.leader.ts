/**
 * The leader's search for set-aside data that could replace lost data. The search runs regularly,
 * and when a task loses its data or a node comes back.
 */
import { untilBeat } from "@/src/base/clock.ts";
import { runPool } from "@/src/base/worker_pool.ts";
import { callNode } from "@/src/model/calls/call_node.ts";
import { waitsForLostData } from "@/src/model/data/data_waits.ts";
import { canonical } from "@/src/model/json.ts";
import type { Node } from "@/src/model/nodes/node.ts";
import { dataNames } from "@/src/model/data/task_data.ts";
import type { Applied, View } from "@/src/model/view.ts";
import { AsideData } from "@/src/model/data/volume.ts";
import { keptAside } from "./records.core.ts";
import { asideIn, type Found, goneNames, withCompanions } from "./entry_lists.core.ts";
import { DATA_CALLS } from "../jobs/data_calls.model.ts";
import { noteFailure, type VolumeWork } from "../jobs/volume_work.leader.ts";

/** How often the nodes are asked again, because set-aside data expires or is pruned. */
const ASK_EVERY_MS = 30_000;
const ASK_TIMEOUT_MS = 60_000;
/** The most nodes that are asked at the same time. */
const MAX_ASKED = 16;
/** The names in one call to a node have about this many characters. More names need more calls. */
const MAX_NAMES_CHARS = 2_000;

/**
 * Records the set-aside data of the volumes that tasks have lost, so that advice can name it. While
 * nothing is lost, no node is asked and nothing is stored.
 */
export class AsideSearch {
  readonly #work: VolumeWork;
  /** `again` means that another search must follow the running one. */
  #state: "idle" | "runs" | "again" = "idle";

  constructor(work: VolumeWork) {
    this.#work = work;
  }

  start(signal: AbortSignal): void {
    const { store, clock } = this.#work.options;
    const unsubscribe = store.onApply((changes) => {
      if (changes.some(needsSearch)) this.#maybeSearch(signal);
    }, ["task", "node"]);
    let cancel = () => {};
    const regularly = () => {
      this.#maybeSearch(signal);
      cancel = clock.after(untilBeat(clock, ASK_EVERY_MS), regularly);
    };
    signal.addEventListener("abort", () => {
      unsubscribe();
      cancel();
    }, { once: true });
    regularly();
  }

  #maybeSearch(signal: AbortSignal): void {
    if (this.#state !== "idle") {
      this.#state = "again";
      return;
    }
    this.#state = "runs";
    this.#search(signal)
      .catch((error: unknown) => noteFailure(this.#work.options, "no set-aside data stored", error))
      .finally(() => {
        const isAgain = this.#state === "again";
        this.#state = "idle";
        if (isAgain && !signal.aborted) this.#maybeSearch(signal);
      });
  }

  async #search(signal: AbortSignal): Promise<void> {
    const { store, perform } = this.#work.options;
    // The lost data, whether or not a task waits for it, and all data that belongs with it.
    const names = withCompanions(store, [...waitedFor(store), ...goneNames(store)]);
    // The volumes with a list from an earlier search. It is cleared if they are no longer lost.
    const recorded = [...store.all("volume")].filter(({ Aside }) => Aside).map(({ ID }) => ID);
    if (names.length + recorded.length === 0) return;
    const nodes = [...store.all("node")]
      .filter((node) => names.length > 0 && node.Status.State === "ready");
    const ask = (node: Node) => this.#ask(node, names, signal);
    const found = (await runPool(nodes, { limit: MAX_ASKED }, ask)).flat();
    const lists = changedLists(store, [...names, ...recorded], found);
    if (lists.length > 0) await perform("volume.aside", { lists });
  }

  /** Returns a node's set-aside data. If the node does not answer, its stored entries stay. */
  async #ask(node: Node, names: readonly string[], signal: AbortSignal): Promise<Found[]> {
    const { store, clock } = this.#work.options;
    const late = new AbortController();
    const cancel = clock.after(ASK_TIMEOUT_MS, () => late.abort());
    const limit = AbortSignal.any([signal, late.signal]);
    try {
      const found = [];
      for (const batch of inBatches(names, MAX_NAMES_CHARS)) {
        const call = DATA_CALLS["kept-trees"];
        const args = { names: batch, measure: "age" } as const;
        const answer = await callNode(this.#work.options, node.ID, call, args, { signal: limit });
        found.push(...asideIn(answer.Trees, node.ID, names));
      }
      return found;
    } catch (error) {
      signal.throwIfAborted();
      noteFailure(this.#work.options, "a node did not list its set-aside data", error);
      return storedEntries(store, node.ID, names);
    } finally {
      cancel();
    }
  }
}

/** The set-aside data that the volumes' records list for one node. */
function storedEntries(view: View, nodeId: string, names: readonly string[]): Found[] {
  return names.flatMap((name) => {
    const entries = view.get("volume", name)?.Aside ?? [];
    return entries.filter((data) => data.NodeID === nodeId).map((data) => ({ name, data }));
  });
}

/** The new list of each volume whose stored list differs from what the nodes have. */
function changedLists(
  view: View,
  names: readonly string[],
  found: readonly Found[],
): { name: string; aside: AsideData[] }[] {
  const asText = (aside: readonly AsideData[] = []) =>
    JSON.stringify(aside.map((entry) => canonical(AsideData, entry)));
  const lists = [...new Set(names)].sort().map((name) => {
    const entries = found.filter((entry) => entry.name === name).map((entry) => entry.data);
    // `keptAside` sorts and limits the list as the store does, so that the two can be compared.
    return { name, aside: keptAside(entries) };
  });
  return lists.filter(({ name, aside }) =>
    asText(aside) !== asText(view.get("volume", name)?.Aside)
  );
}

/** Whether a task has lost its data, or a node has come back. */
function needsSearch(change: Applied): boolean {
  if (change.table === "task") {
    return waitsForLostData(change.object) &&
      !(change.previous && waitsForLostData(change.previous));
  }
  return change.table === "node" && change.object.Status.State === "ready" &&
    change.previous?.Status.State !== "ready";
}

/** The lost volumes and folders for which tasks are waiting. */
const waitedFor = (view: View): string[] =>
  [...view.waitingTasks()].filter(waitsForLostData).flatMap(dataNames);

/** Splits the names into batches of about `chars` characters each. */
function inBatches(names: readonly string[], chars: number): string[][] {
  const batches: string[][] = [[]];
  for (const name of names) {
    if (batches.at(-1)!.join().length > chars) batches.push([]);
    batches.at(-1)!.push(name);
  }
  return batches;
}
