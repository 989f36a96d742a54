/**
 * The mark of a checkout: a copy of a project's files, without its data, that
 * `fleet stack checkout` has written. With the mark, `./data` keeps meaning the app's data, and not
 * a new folder.
 */
import { type Infer, map, obj, opt, str, uint } from "@/src/model/json.ts";
import type { PathAccess } from "../records/model/stack.ts";

/** The content of the file that marks a checkout. */
export const CheckoutMark = obj({
  Stack: str,
  /** The version whose files were written. */
  Version: uint,
  /** `HOME` and `PWD` as that version had them. Paths that are made of them must not change. */
  Variables: map(str),
  /** Set if it was written at the project's own path. While it stays there, it mounts in place. */
  OwnPath: opt(str),
  /** Set if the stack is a clone: its original. The folder then never means another stack. */
  CloneOf: opt(str),
});
export type CheckoutMark = Infer<typeof CheckoutMark>;

/** The manager's answer, from which a client writes a checkout. */
export interface Checkout {
  readonly Mark: CheckoutMark;
  readonly Time: string;
  readonly Author: string;
  /** The folder from which the version was deployed. Empty if it had none. */
  readonly From: string;
  /** Whether all files are from people who may write to the hosts. */
  readonly IsTrusted: boolean;
  /**
   * The project's path in the checkout. Empty unless the project uses files beside its own folder,
   * such as `../conf`.
   */
  readonly Project: string;
  /** Files and whole folders, by their paths in the checkout, packed as in `packed_files.ts`. */
  readonly Items: readonly { readonly Path: string; readonly Packed: string }[];
  /** One sentence for each part of the project that the checkout lacks. */
  readonly Notes: readonly string[];
  /** The command that deploys the checkout, such as `fleet up`. */
  readonly Command: string;
  /** Set if the client's folder is the project's own. */
  readonly Own?: OwnFolder;
}

/**
 * A folder from which the stack was deployed, and in which paths such as `./data` are the app's
 * data. The lists have paths in the checkout.
 */
export interface OwnFolder {
  /** The absolute path of the checkout. With a `Project`, it is above the project's folder. */
  readonly Root: string;
  /** The app's data, which a checkout never touches. */
  readonly DataPaths: readonly string[];
  /** The files that older versions had in the mounted folders, and that the newest lacks. */
  readonly Dropped: readonly string[];
  /** The owners and modes that the files had in this folder. */
  readonly Access: readonly PathAccess[];
  /** Whether the cluster has one merged text in place of the person's files. */
  readonly IsMerged: boolean;
}
