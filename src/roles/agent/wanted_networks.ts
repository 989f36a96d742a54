import {
  type EngineNames,
  engineNames,
  type Hides,
  hidingNames,
} from "../../core/network/names/engine_names.ts";
import { nameTable } from "../../core/network/names/name_table.ts";
import { avoiding } from "../../core/network/peers/avoidance.ts";
import { NO_SILENT_PEERS, type SilentPeers } from "../../core/network/peers/detector.ts";
import {
  applyToPicture,
  EMPTY_PICTURE,
  losesOnlyUnservedTasks,
  type Picture,
} from "../../core/network/picture.ts";
import type { Assignments } from "../../model/calls/session.ts";
import type { NameServer } from "./network_host.ts";

/** The peers that do not answer this node. */
export interface Silence {
  readonly nodes: SilentPeers;
  readonly tasks: SilentPeers;
}

interface Options {
  readonly nodeId: string;
  readonly names: NameServer;
}

/**
 * The networks and services that the managers want on this node. Their names change at once. The
 * kernel follows later, in a pass that may have to wait for the engine.
 */
export class WantedNetworks {
  readonly #options: Options;
  #assigned: Picture = EMPTY_PICTURE;
  #picture: Picture = EMPTY_PICTURE;
  #silence: Silence = { nodes: NO_SILENT_PEERS, tasks: NO_SILENT_PEERS };
  #hides: Hides | undefined;
  #engineNames: EngineNames | undefined;
  #onNames: () => void = () => {};

  constructor(options: Options) {
    this.#options = options;
  }

  /** The picture as the managers have sent it. */
  get assigned(): Picture {
    return this.#assigned;
  }

  /** The assigned picture, changed to avoid the silent peers. */
  get picture(): Picture {
    return this.#picture;
  }

  get silent(): SilentPeers {
    return new Map([...this.#silence.nodes, ...this.#silence.tasks]);
  }

  /** The id of a node that has been silent for so long that it counts as lost. */
  get lostNode(): string | undefined {
    return [...this.#silence.nodes].find(([, silence]) => silence === "lost")?.[0];
  }

  /** Returns when the kernel must follow; undefined if nothing has changed. */
  apply(assignments: Assignments): "now" | "soon" | undefined {
    const before = this.#assigned;
    const assigned = applyToPicture(before, assignments);
    if (assigned === before) return undefined;
    this.#assigned = assigned;
    this.#show(avoiding(assigned, this.silent));
    const canWait = assignments.kind === "incremental" &&
      losesOnlyUnservedTasks(before, assigned, this.#options.nodeId);
    return canWait ? "soon" : "now";
  }

  avoid(silence: Partial<Silence>): void {
    this.#silence = { ...this.#silence, ...silence };
    this.#show(avoiding(this.#assigned, this.silent));
  }

  /** For a node that leaves the cluster. */
  clear(): void {
    this.#assigned = EMPTY_PICTURE;
    this.#show(EMPTY_PICTURE);
  }

  hides(): Hides {
    return this.#hides ??= hidingNames(this.#assigned);
  }

  engineNames(): EngineNames {
    return this.#engineNames ??= engineNames(this.#assigned, this.#options.nodeId);
  }

  /** Sets the listener for a change of the names. */
  onNames(listener: () => void): void {
    this.#onNames = listener;
  }

  #show(picture: Picture): void {
    this.#picture = picture;
    this.#options.names.setTable(() => nameTable(picture));
    this.#engineNames = undefined;
    this.#hides = undefined;
    this.#onNames();
  }
}
