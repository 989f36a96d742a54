/** What an agent and its helper process say to each other. */
import type { Quiet } from "../../freeze/adapters/consistent_reads.ts";
import type { BytePath } from "../../disks/adapters/byte_paths.ts";
import type { Summary } from "./messages.ts";

/** The agent's first message to the helper of a source. */
export interface SendJob {
  readonly role: "send";
  /** The file of the index. */
  readonly index: string;
  readonly parts: readonly {
    readonly path: string;
    readonly labels: Readonly<Record<string, string>>;
  }[];
  /** `freeze` makes a standby copy. `use` is a pass of a move, and `unused` its last one. */
  readonly quiet: Quiet;
  /** The most that waits in memory for the end of a freeze. */
  readonly spoolBytes: number;
}

/** The agent's message to a helper that compares the source with its index. It needs no target. */
export interface CompareJob {
  readonly role: "compare";
  readonly index: string;
  readonly paths: readonly string[];
}

/** The result of a {@link CompareJob}, in the order of its paths. */
export interface Compared {
  readonly unchanged: readonly boolean[];
}

/** One volume or folder on the target. */
export interface ReceivedPart {
  /** How messages name it. */
  readonly title: string;
  /** The folder in which the tree `next` arrives. */
  readonly directory: string;
  /** The directory of this node's standby copy of the same data, if it has one. */
  readonly copyDirectory?: string | undefined;
}

/** The agent's first message to the helper of a target. */
export interface ReceiveJob {
  readonly role: "receive";
  readonly parts: readonly ReceivedPart[];
  readonly isMove: boolean;
}

/** The result of a {@link ReceiveJob}. The trees `next` are whole, and on the disk. */
export interface Received extends Summary {
  readonly token: string;
}

/** A folder or file of this node, and the path of its copy on the same node. */
export interface LocalPart {
  /** A path without symbolic links. */
  readonly from: string;
  /** Its parent folder must exist. */
  readonly to: string;
  /** Set if the file system can clone the files, so that the copy needs no room for them. */
  readonly clones?: boolean;
}

/** Begins a copy within one node. A {@link Pass} follows for each pass, and gets a result. */
export interface CopyJob {
  readonly role: "copy";
  /** The file of the index, which serves only this helper. */
  readonly index: string;
  readonly parts: readonly LocalPart[];
}

export interface Pass {
  /** Whether programs keep writing. The copy is exact only after a pass that is not live. */
  readonly isLive: boolean;
}

/** Begins a comparison of two trees, or of two single files. Each {@link Batch} gets a result. */
export interface EqualFilesJob {
  readonly role: "equal-files";
  readonly trees: readonly [string, string];
}

/** Paths below both trees, each with a leading slash. That of a single file is empty. */
export interface Batch {
  readonly paths: readonly BytePath[];
}

export type HelperJob = SendJob | ReceiveJob | CompareJob | CopyJob | EqualFilesJob;

/** What a source's helper asks of its agent. */
export type Request =
  /** Is answered with {@link Notices}. Without an `identity`, the data needs no watch. */
  | { readonly want: "notices"; readonly identity: string | undefined }
  /** Is answered with whether any of the paths was not watched yet. */
  | { readonly want: "watch"; readonly paths: readonly BytePath[] }
  /** Keeps the containers quiet until `release`, which is answered with the pause in ms. */
  | { readonly want: "hold" }
  | { readonly want: "release" };

export type WatchRequest = Extract<Request, { readonly want: "notices" | "watch" }>;

/** The paths on this machine that may have changed since the last notices. */
export interface Notices {
  /** `none`: there is no watch. `lost`: it may have missed changes. Both concern all paths. */
  readonly watch: "none" | "lost" | "whole";
  /** At and below these, anything may differ. */
  readonly changed: readonly BytePath[];
  /** Folders with other facts. */
  readonly touched: readonly BytePath[];
}
