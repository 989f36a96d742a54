/** What the two helper processes of a patch say to each other. `../DESIGN.md` shows the order. */
import {
  bool,
  type Infer,
  labels,
  list,
  obj,
  oneOf,
  opt,
  str,
  uint,
  variant,
} from "@/src/model/json.ts";
import { Parent } from "../../disks/adapters/parents.ts";
import { Facts } from "./files/status.ts";

const kind = <const Kind extends string>(name: Kind) => ({ kind: oneOf([name]) });

/** The source's first message. */
export const Hello = obj({
  /** For each part, the name of its file. It is empty if the part is a folder. */
  fileNames: list(str),
});

/** The target's answer: what its trees `next` hold. */
export const Holdings = obj({
  /** Names the state of each tree. It is empty if that is unknown. */
  tokens: list(str),
  /** The entries that may differ from that state. With `isDeep`, so may all below one. */
  doubts: list(obj({ path: str, isDeep: bool })),
  /** Whether this is a first copy, after which the target makes its spare trees. */
  isFirst: bool,
  /** Whether a move has just made the trees from a standby copy. */
  isFromCopy: bool,
});
export type Holdings = Infer<typeof Holdings>;

/** Asks what the target has at a path, with the hashes of `count` blocks from the block `from`. */
const Question = obj({ path: str, from: uint, count: uint, wantsNames: bool });
export type Question = Infer<typeof Question>;

/** The hashes follow as the message's bytes, or for a folder the wanted names. */
export const Description = obj({
  entry: opt(obj({
    facts: Facts,
    /** For a folder, the number of its entries. */
    size: uint,
    id: str,
  })),
  /** Whether another message with more names follows. */
  continues: opt(bool),
});
export type Description = Infer<typeof Description>;

/** What the source knows about one part. The target stores it with the copy. */
const PartFacts = obj({
  labels,
  bytes: uint,
  files: uint,
  birth: opt(str),
  firstBirth: opt(str),
  lastBirth: opt(str),
  parents: list(Parent),
});

/** How a patch went on the source. */
export const Summary = obj({
  parts: list(obj({ facts: PartFacts, diskBytes: uint })),
  /** The time from the start of the patch to the moment that it has copied. */
  afterMs: uint,
  pauseMs: uint,
  workMs: uint,
  /** Whether no file was sent. */
  wasIdle: opt(bool),
});
export type Summary = Infer<typeof Summary>;

/** The source's messages after the first. Only `describe`, `room`, `sync` and `finish` get answers. */
export const Order = variant("kind", [
  // The kinds are tried in turn, so the most frequent come first.
  /** Begins a file with only these names. What no later order writes is as in the file `base`. */
  obj({
    ...kind("begin"),
    names: list(str),
    size: uint,
    base: opt(obj({ path: str, size: uint })),
  }),
  /** Writes the message's bytes. The offsets of one file rise. */
  obj({ ...kind("data"), offset: uint }),
  obj({ ...kind("hole"), start: uint, end: uint }),
  obj({ ...kind("end"), facts: Facts }),
  obj({ ...kind("describe"), questions: list(Question) }),
  /** Fails unless so many more bytes fit for each part. */
  obj({ ...kind("room"), bytes: list(uint) }),
  obj({ ...kind("folder"), path: str, facts: Facts }),
  obj({ ...kind("remove"), path: str }),
  /** Makes these the names of the entry at `from`. */
  obj({ ...kind("link"), from: str, names: list(str) }),
  /** Makes an entry that is neither a folder nor a file. */
  obj({ ...kind("special"), names: list(str), facts: Facts }),
  /** Is answered once all earlier orders are carried out. */
  obj(kind("sync")),
  /** The trees are now in the state `token`. `busy` are the large files that are open for writing. */
  obj({ ...kind("finish"), token: str, busy: list(str), summary: Summary }),
]);
export type Order = Infer<typeof Order>;
export type OrderOf<Kind extends Order["kind"]> = Extract<Order, { readonly kind: Kind }>;

export const Done = obj({});

/** A smaller file gets its second inode when it first changes, which costs little. */
export const MIN_BUSY_BYTES = 1024 * 1024;
