/**
 * The calls from a manager to a node about backups, restores and the backup repository, with their
 * arguments and answers.
 */
import { bool, int, labels, list, map, obj, oneOf, opt, str, uint } from "@/src/model/json.ts";
import {
  callTable,
  maybe,
  noAnswer,
  type Sendable,
  textThat,
  UNLIMITED,
} from "@/src/model/calls/node_call.ts";
import { KeepRules } from "@/src/model/data/volume_backup.ts";
import { NodesKey } from "./backup_repository.ts";
import { DataName } from "@/src/features/volumes/jobs/data_calls.model.ts";
import { isSnapshotId } from "../../records/model/snapshot.ts";
import { StackBackup } from "../../records/model/stack_backup.ts";
import { WrittenProject } from "../../records/model/project_folder.ts";
import { Lineage } from "@/src/features/volumes/content/content.model.ts";
import { access } from "@/src/features/volumes/replace/model/repository_access.ts";
import { BackupOrigin } from "../../records/model/backup_origin.ts";
import { StateSnapshot } from "./cluster_traces.ts";
import { Blank } from "@/src/model/data/blank_data.ts";

export const snapshot = textThat(isSnapshotId, "is not a snapshot");
const flag = maybe(bool, false);
const texts = maybe(list(str), []);
/** Why no container writes during the backup: all are frozen (paused), or none uses the data. */
const quiet = maybe(oneOf(["freeze", "unused"]), "freeze");
/** A piece of the record of a stack's backup, which is too long for one call. */
const piece = obj({
  offset: uint,
  text: opt(str),
  /** Only in the last piece: the ids of the data's snapshots and images, and the stack's version. */
  last: opt(obj({ parts: list(str), images: opt(list(str)), version: opt(int) })),
});

/** What one node saves in a backup. */
export const BackupSubject = obj({
  access,
  name: opt(DataName),
  /** The other volumes and folders of the same snapshot. */
  others: maybe(list(DataName), []),
  /** The replicas that use the data, such as `shop_db.1`, by the data's name. */
  slots: maybe(map(list(str)), {}),
  /** The node's name, for the snapshot. */
  node: opt(str),
  /** The labels about backups of each service, such as commands to run in its containers. */
  services: maybe(map(labels), {}),
  /** If set, docker-volume-backup's commands run only in containers with this `exec-label`. */
  execLabel: opt(str),
  /** Set for the backup of a whole stack. */
  stack: opt(str),
  /** Set if a person has started the backup. */
  isByHand: opt(bool),
  /** By name, values for the snapshot's tags that show if the data was moved or replaced since. */
  lineages: opt(map(Lineage)),
  /** The names that the backup lacks, on any node. */
  missing: opt(list(DataName)),
});
export type BackupSubject = Sendable<typeof BackupSubject>;
const subject = BackupSubject.entries;

/** `added` is the bytes that are new in the repository. `pauseMs` is how long the app waited. */
const Saved = obj({ snapshot: str, bytes: uint, added: uint, pauseMs: uint });

/** The type `Snapshot` in `snapshot.ts` explains these fields. */
const ListedSnapshot = obj({
  ID: str,
  Volume: str,
  Node: opt(str),
  With: opt(list(str)),
  Slots: opt(list(str)),
  ...BackupOrigin.entries,
  Stack: opt(str),
  Moment: opt(str),
  Time: str,
  Bytes: opt(int),
  IsEmpty: opt(bool),
  Lost: StackBackup.entries.Lost,
  LastGoodOf: StackBackup.entries.LastGoodOf,
  Missing: StackBackup.entries.Missing,
});

/** Backing up a large volume takes hours. `isPacked` sends all arguments as one JSON text. */
const long = { isPacked: true, timeoutMs: UNLIMITED } as const;
/** A list grows with each backup. This is room for about half a million entries. */
const listing = { ...long, resultChars: 128 * 1024 * 1024 } as const;
const minutes = (count: number) => ({ isPacked: true, timeoutMs: count * 60_000 } as const);

export const BACKUP_CALLS = callTable({
  /** Opens the repository, or creates it. `oldFormat` asks for the format of restic before 0.14. */
  "backup-open": {
    ...minutes(2),
    args: obj({ access, create: flag, oldFormat: flag }),
    answer: noAnswer,
  },
  /** Answers with those of the names whose data shares a disk with the repository's folder. */
  "backup-disk": {
    ...minutes(2),
    args: obj({ folder: str, names: list(DataName) }),
    answer: texts,
  },
  /** Answers with those of the names that a backup cannot save now. */
  "backup-examine": {
    ...minutes(2),
    args: obj({ names: list(DataName) }),
    answer: maybe(list(obj({ name: str, problem: str })), []),
  },
  /** Takes a live snapshot while the tasks run. Answers with its id. */
  "backup-read": { ...long, args: obj({ ...subject, quiet }), answer: str },
  /** Takes the final snapshot, while the containers are frozen or stopped. */
  "backup-save": {
    ...long,
    args: obj({
      ...subject,
      quiet,
      /** Files that have not changed since this snapshot are not read again. */
      parent: maybe(textThat((id) => id === "" || isSnapshotId(id), "is not a snapshot"), ""),
      /** The id under which the nodes freeze their containers together. */
      moment: opt(str),
    }),
    answer: Saved,
  },
  /** Runs the containers' commands for the end of a backup. */
  "backup-after": { ...long, args: obj({ ...subject, isSaved: flag }), answer: noAnswer },
  /** Reads the owners and modes of data that a backup leaves out. */
  "backup-blanks": {
    timeoutMs: 30_000,
    args: obj({ names: list(DataName) }),
    answer: list(Blank),
  },
  /** Removes stale locks of the repository. */
  "backup-unlock": { ...long, args: obj({ access }), answer: noAnswer },
  /** Removes the snapshots that `keep` no longer covers, and with `prune` their data. */
  "backup-tidy": {
    ...long,
    args: obj({
      ...subject,
      keep: maybe(KeepRules, {}),
      /** The id of a stack's backup that stays, whatever `keep` says. */
      spared: opt(str),
      /**
       * Limits `keep` to this node's snapshots, because other nodes use this name for other data.
       */
      ownHistory: flag,
      prune: flag,
      /**
       * Set if the repository is full. The node then deletes the file that holds spare room there,
       * and writes it again after a call with `prune`.
       */
      isFull: flag,
    }),
    /** The short ids of the removed snapshots. */
    answer: texts,
  },
  /** Lists snapshots. `newest` keeps only the newest backup of the same data. */
  "backup-list": {
    ...listing,
    args: obj({ access, name: opt(DataName), newest: opt(bool) }),
    answer: list(ListedSnapshot),
  },
  /** Reads a whole snapshot to verify it. Answers with its size. */
  "backup-check": {
    ...long,
    args: obj({ access, name: opt(DataName), snapshot }),
    answer: uint,
  },

  /** Fails while a container uses the data. */
  "backup-unused": {
    timeoutMs: 15 * 60_000,
    args: obj({ name: DataName }),
    answer: noAnswer,
  },
  /** Answers with restic's version. */
  "backup-restic": { ...minutes(2), args: obj({ access }), answer: maybe(str, "") },
  /**
   * Several nodes can freeze their containers together, and then wait for each other at each step.
   * This lets a node go past `step` of the freeze `id`, which is the `moment` of `backup-save`.
   */
  "moment-pass": {
    timeoutMs: 15 * 60_000,
    args: obj({ id: str, step: str }),
    answer: noAnswer,
  },
  /** Lists the backups of one stack, or of all. */
  "backup-stacks": {
    ...listing,
    args: obj({ access, stack: opt(str) }),
    answer: list(StackBackup),
  },
  /** Where each path leads, also a missing one. Empty for a link that leads to nothing. */
  "real-paths": { timeoutMs: 30_000, args: obj({ paths: list(str) }), answer: list(str) },
  /** Writes a project's files. A `ProjectOrder` arrives in pieces; only the last answer counts. */
  "project-write": {
    ...minutes(2),
    args: obj({ stack: str, offset: uint, text: str, isLast: bool }),
    answer: WrittenProject,
  },
  /** Stores the record of a stack's backup. Answers the last piece with its snapshot's id. */
  "backup-record": { ...long, args: obj({ ...subject, piece }), answer: str },
  /** Reads a piece of the record of a stack's backup. */
  "backup-recall": {
    ...long,
    args: obj({ access, snapshot, piece }),
    answer: obj({ Text: str, IsLast: bool }),
    isVerbatim: true,
  },
});

/**
 * The calls about the repository's keys, and about the cluster's own state (its store) and images.
 * Each password has two keys: one for the person, and one for the nodes that is derived from it.
 */
export const STATE_CALLS = callTable({
  /** Adds the nodes' key to the repository, unless it is there. Answers with that key. */
  "backup-key": { ...minutes(5), args: obj({ access }), answer: NodesKey },
  /**
   * Adds the keys of a new password. Answers with the nodes' new `key`, the id of the person's new
   * key (`ownKey`), and the id of the `old` password's key if it has one.
   */
  "backup-password": {
    ...minutes(5),
    args: obj({ access, password: str, old: str }),
    answer: obj({ key: NodesKey, ownKey: str, oldKeys: list(str) }),
  },
  /** Removes the keys of old passwords. */
  "backup-keys-remove": {
    ...minutes(5),
    args: obj({ access, keys: texts }),
    answer: noAnswer,
  },
  /**
   * Fetches the encrypted state from the leader, whose name is `node`, and stores it. Answers with
   * the images that the repository lacks.
   */
  "backup-state": {
    ...minutes(5),
    args: obj({ access, ticket: str, bytes: uint, node: str, images: texts }),
    answer: list(str),
  },
  /** Saves the files of an image from this node's registry. */
  "backup-image": {
    ...minutes(60),
    args: obj({ access, image: str, files: texts }),
    answer: noAnswer,
  },
  /** Removes old states, and the images that only they need. */
  "backup-state-tidy": {
    ...minutes(60),
    args: obj({ access, prune: flag }),
    answer: noAnswer,
  },
  /** Lists the saved states of clusters, or only the state whose snapshot has the id `wanted`. */
  "backup-states": {
    ...long,
    args: obj({ access, wanted: opt(str) }),
    answer: list(StateSnapshot),
  },
  /** Restores images into this node's registry. */
  "backup-images-fetch": {
    ...long,
    args: obj({ access, images: texts }),
    answer: obj({ files: list(str), problems: list(str) }),
  },
  /** Answers with the encrypted state in a snapshot. */
  "backup-state-read": { ...long, args: obj({ access, snapshot }), answer: "bytes" },
});
