/**
 * The record of a suspected loss of data, which a comparison with earlier backups or standby copies
 * has found.
 */
import { bool, type Infer, list, obj, oneOf, opt, str } from "../json.ts";

const LossKind = oneOf(["emptied", "shrunk", "replaced"]);

/** Each continues a sentence after the name of the data. */
export const LOSS_TEXTS: Readonly<Record<Infer<typeof LossKind>, string>> = {
  emptied: "was emptied",
  shrunk: "lost most of its data",
  replaced: "was made anew",
};

/** Data that a backup lacks, although an earlier backup has it. */
export const DataLoss = obj({
  Name: str,
  Kind: LossKind,
  /** The id and the time of the last backup before the loss. */
  Good: str,
  GoodAt: str,
  /** Set if this happens to the data again and again, as to an inbox. */
  IsUsual: opt(bool),
  /** Set if the data has shrunk, but a good part of it is left. */
  IsSlight: opt(bool),
  /** Set once a manual backup has reported the loss to a person. */
  IsTold: opt(bool),
});
export type DataLoss = Infer<typeof DataLoss>;

/**
 * Data that a standby copy lacks, although an earlier copy has it. That copy is of the time
 * `GoodAt`, and the same node keeps it aside as `NAME@GoodAt`.
 */
export const CopyLoss = obj({ Kind: LossKind, GoodAt: str });
export type CopyLoss = Infer<typeof CopyLoss>;

/** The losses of the volumes and folders that are copied together. Most copies have none. */
export const CopyLosses = list(obj({ Name: str, ...CopyLoss.entries }));
export type CopyLosses = Infer<typeof CopyLosses>;
