/** The calls that the leader and routes make to a node about its volumes and folders. */
import { CopyLosses } from "@/src/model/data/data_loss.ts";
import { DataRecord } from "@/src/model/data/data_records.ts";
import { bool, type Infer, int, labels, list, obj, oneOf, opt, str } from "@/src/model/json.ts";
import {
  callTable,
  maybe,
  noAnswer,
  noArgs,
  textThat,
  UNLIMITED,
} from "@/src/model/calls/node_call.ts";
import { Stranger } from "@/src/model/data/stranger.ts";
import { isDataName } from "@/src/model/data/task_data.ts";
import { NodeData } from "@/src/model/data/volume.ts";

export const DataName = textThat(isDataName, "is neither a volume name nor a folder for data");
/** A time in ISO form. The check is strict, because the node makes it a part of a path. */
export const Time = textThat((text) => /^[\d:.TZ-]{24}$/.test(text), "is no time");

/** The answer to `copy-state`. */
const CopyStates = obj({
  Copies: list(obj({ Name: str, At: opt(str), IsChanged: opt(bool) })),
  Lost: CopyLosses,
});
export type CopyStates = Infer<typeof CopyStates>;

/**
 * A volume or folder that moves to a node. `sentAs` names the move or handover in which that node has sent its
 * own data of this name, if the app has gone on from there.
 */
const ArrivingPart = obj({ name: DataName, sentAs: opt(str) });
export type ArrivingPart = Infer<typeof ArrivingPart>;

/**
 * What a move finds on its target.
 * - `none`: there is no file.
 * - `spare`: the data is as a move or a last copy sent it, and its app has gone on with it elsewhere.
 * - `unproven`: the same for a project's folder, but a power cut can have hidden a write. So it is
 *   not in the way, and never expires.
 * - `edited`: a project's text file has an edit, which a move first tries to send to the service.
 * - `unique`: the files may exist nowhere else.
 */
const PresentData = list(
  obj({ name: str, state: oneOf(["none", "spare", "unproven", "edited", "unique"]) }),
);
export type PresentData = Infer<typeof PresentData>;

/** The data that only a move by command sets aside, once the edits have been sent. */
export const namesInTheWay = (found: PresentData): string[] =>
  found.filter(({ state }) => state === "unique" || state === "edited").map(({ name }) => name);

/** A kept tree in a node's own folder. Its id is `name@time`, and `KeptTree` explains its fields. */
const NodeTree = obj({
  name: str,
  /** When it was set aside, or the time of its copy. `unfinished` for an interrupted transfer. */
  time: str,
  reason: oneOf(["moved", "replaced", "checkpoint", "previous", "copy", "unfinished"]),
  until: opt(str),
  isPartial: opt(bool),
  /** Set if a restore of a path has replaced these files: the stack of that restore. */
  putBy: opt(str),
  bytes: opt(int),
  sharedBytes: opt(int),
  /** The time of its last write, if that can be long before `time`. */
  writtenAt: opt(str),
});
export type NodeTree = Infer<typeof NodeTree>;

/** A container outside all services, and its folder inside some data. */
const InnerOwner = obj({ container: str, path: str });
export type InnerOwner = Infer<typeof InnerOwner>;

// Fields that several calls have.
const name = DataName;
const names = maybe(list(DataName), []);
const texts = maybe(list(str), []);
const flag = maybe(bool, false);
/** Whether the data's containers keep running, are paused, or must have stopped. */
const quiet = oneOf(["use", "freeze", "unused"]);
/** Where a node keeps received data: `incoming` for a move or restore, `copies` for standby. */
const store = oneOf(["incoming", "copies"]);
/** What one node needs to connect to another for a transfer. */
const ticket = { port: int, ticket: str, certificate: str };
const source = { ...ticket, store, address: str };

/** One hung node must not delay the work on other nodes for ever. */
const timeoutMs = 15 * 60_000;
/** A node that receives data reports its progress every second. */
const receiving = { timeoutMs: UNLIMITED, silenceMs: 90_000 };
const editing = { timeoutMs: 15_000 };

export const DATA_CALLS = callTable({
  /** Names the volumes that are in use or not empty. */
  "volumes": { timeoutMs, args: noArgs, answer: list(str) },
  /** The sizes of the node's volumes, and of these folders. */
  "volume-sizes": {
    timeoutMs,
    args: obj({ names }),
    answer: obj({
      Volumes: maybe(list(obj({ name: str, bytes: opt(int), createdAt: maybe(str, "") })), []),
    }),
  },
  /** The room of each newest standby copy. The older ones are kept trees. */
  "copy-sizes": { timeoutMs, args: obj({}), answer: list(obj({ name: str, bytes: opt(int) })) },
  /** Pulls an image. */
  "volume-image": {
    timeoutMs,
    args: obj({ image: str, auth: opt(str) }),
    answer: noAnswer,
  },
  /**
   * Deletes received data, or a standby copy. `last` says that it may be the last copy of its data,
   * so it is set aside instead.
   */
  "volume-drop": { timeoutMs, args: obj({ name, store, last: flag }), answer: noAnswer },
  /**
   * Removes a volume with its data. `afterTasks` first waits for the containers of its tasks to go,
   * because their services have just been removed.
   */
  "volume-remove": {
    timeoutMs,
    args: obj({ name, afterTasks: opt(bool) }),
    answer: noAnswer,
  },

  /** Describes all named volumes, and these folders and anonymous volumes. */
  "data": { timeoutMs, args: obj({ folders: texts }), answer: list(NodeData) },
  /**
   * Lets another node fetch the data once, with the ticket in the answer. `strangers` are the
   * containers that use the data and are no tasks. `to` is the id of the other node, and `as` has
   * the names under which it keeps the data, if they are others.
   */
  "data-offer": {
    timeoutMs,
    args: obj({ names, quiet, to: str, as: opt(list(DataName)) }),
    answer: obj({ ...ticket, sizes: list(int), strangers: list(str) }),
    isVerbatim: true,
  },
  /**
   * Fetches offered data from the node at `address`. A transfer repeats this call, and only the
   * last one has `at`, the time of the data, and `from`, the source's id. `continues` says that the
   * node's standby copy is an older state of this data, and `isSpare` that it may be deleted.
   * A standby copy answers with the data that it has `Lost`.
   */
  "data-fetch": {
    ...receiving,
    args: obj({
      ...source,
      parts: list(obj({ name, continues: bool, isSpare: bool })),
      at: opt(str),
      from: maybe(str, ""),
    }),
    answer: obj({
      Bytes: int,
      Labels: list(labels),
      PauseMs: int,
      Lost: opt(CopyLosses),
      /** Set if no file has changed. */
      WasIdle: opt(bool),
      /** The data's sizes, the time from `at` to the copied moment, and the busier node's work. */
      Patch: obj({ Sizes: list(int), AfterMs: int, WorkMs: int }),
    }),
  },
  /**
   * Tells the source that the move with the id `move` has sent all this data, which allows
   * `data-leave`. `inProject` has the names inside a project's folder. The text files among them
   * stay where they are. So do the folders `staying`, which have a project or lie in such a folder.
   */
  "data-sent": {
    timeoutMs,
    args: obj({ names, move: str, at: str, inProject: names, staying: opt(list(name)) }),
    answer: noAnswer,
  },
  /** Whether the node has put the received data in place, for the job with the time `at`. */
  "data-adopted": { timeoutMs, args: obj({ name, at: str }), answer: flag },
  /** Sets the data aside that this move has taken to another node. */
  "data-leave": { timeoutMs, args: obj({ name, move: str }), answer: noAnswer },
  /** Deletes the kept trees with these ids. Answers with the deleted ids. */
  "data-prune": { timeoutMs: UNLIMITED, args: obj({ ids: texts }), answer: list(str) },

  /** The node's own records of its data, after a restore of the cluster. */
  "data-recall": {
    timeoutMs: 15_000,
    args: obj({ node: str }),
    answer: list(DataRecord),
  },
  /** The containers outside fleet that mount the data. */
  "data-users": { timeoutMs, args: obj({ names }), answer: list(Stranger) },
  /**
   * The node's kept trees, or only those of `names`. With `measure`, the node reads all their files
   * for their sizes, or for `writtenAt`.
   */
  "kept-trees": {
    timeoutMs,
    args: obj({ names: opt(list(DataName)), measure: opt(oneOf(["size", "age"])) }),
    answer: obj({
      Trees: list(NodeTree),
      /** The ids `NAME@TIME` of the data that was empty before a restore. Only undos use them. */
      Empty: opt(list(str)),
    }),
  },
  /** Sends a kept tree as a tar archive. With `isLeft`, the tree is the data in its own place. */
  "kept-archive": { timeoutMs, args: obj({ name, time: str, isLeft: bool }), answer: "bytes" },
  /** Deletes the expired data that moves have set aside, except that of `names`. */
  "moved-expire": { timeoutMs, args: obj({ names }), answer: noAnswer },
  /** Ends the expiry of the data that the last move of `name` has set aside. */
  "moved-keep": { timeoutMs, args: obj({ name }), answer: noAnswer },
  /** What a move of these parts to the node would set aside. */
  "data-present": {
    timeoutMs,
    args: obj({ parts: list(ArrivingPart) }),
    answer: PresentData,
  },
  /**
   * Compares the data with its last standby copy to the node `to`, and notes each unchanged part as
   * sent. After a boot, that reads all files.
   */
  "data-compare": {
    timeoutMs: UNLIMITED,
    args: obj({ names, to: str, sentAs: str }),
    answer: noAnswer,
  },
  /** The other names of the same data. */
  "data-aliases": {
    timeoutMs: 10_000,
    args: obj({ name, folders: texts }),
    answer: list(str),
  },
  /** Fails if the server of one of these volumes and folders does not answer. */
  "data-mounts": { timeoutMs, args: obj({ names }), answer: noAnswer },
  /** The ids of the containers that a person has paused. fleet's own freezes do not count. */
  "paused-containers": { timeoutMs: 2_000, args: noArgs, answer: list(str) },
  /** A text that changes with every change of the data. Absent if the node cannot promise that. */
  "data-fingerprint": {
    timeoutMs,
    args: obj({ names }),
    answer: obj({ fingerprint: opt(str) }),
  },
  /**
   * What the node really has of these standby copies. `At` is absent if the copy is gone. With
   * `examines`, the node lists all files, and `IsChanged` says that something other than a transfer
   * has touched one. The next transfer then compares the whole copy with its source.
   */
  "copy-state": {
    timeoutMs,
    args: obj({ names, examines: flag }),
    answer: CopyStates,
  },
  /**
   * The name of a running container that writes to some of the data, and belongs to no service.
   * `hasDiskFailed` is set instead if the disk of one of the folders has failed. With `findsInner`,
   * `inner` is such a container, running or not, that has a folder of its own inside the data.
   */
  "data-stranger": {
    timeoutMs,
    args: obj({ names, findsInner: opt(bool) }),
    answer: obj({ name: opt(str), hasDiskFailed: opt(bool), inner: opt(InnerOwner) }),
  },
  /** The ids of the tasks that can write to the data. */
  "data-tasks": { timeoutMs, args: obj({ names }), answer: list(str) },
  /** Fails unless each `name`, with this size, fits on the node under that name and as `to`. */
  "data-room": {
    timeoutMs,
    args: obj({ parts: list(obj({ name, to: name, bytes: int })) }),
    answer: noAnswer,
  },
  /** Gives a folder another path, for `fleet eject`. */
  "data-rename": {
    timeoutMs: UNLIMITED,
    args: obj({ name, to: name }),
    answer: noAnswer,
  },
  /** Whether `data-rename` has brought the folder to `to`. */
  "data-renamed": { timeoutMs, args: obj({ name, to: name }), answer: flag },
  /**
   * The three steps that bring a person's edit of a project's text file to another node: the
   * project's node reads it, the other node applies it, and the first notes the new digest. `base`
   * is the digest of the last text that both nodes had.
   */
  "edit-read": {
    ...editing,
    args: obj({ name }),
    answer: obj({ isText: bool, text: opt(str), base: opt(str) }),
    isVerbatim: true,
  },
  "edit-apply": {
    ...editing,
    args: obj({ name, text: str, base: str }),
    answer: obj({ digest: opt(str) }),
  },
  "edit-sent": { ...editing, args: obj({ name, digest: str }), answer: noAnswer },
  /** Adds labels to a volume. */
  "volume-label": { timeoutMs, args: obj({ name, labels }), answer: noAnswer },
});
