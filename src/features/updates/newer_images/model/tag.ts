/**
 * The table "tag": one row for each `name:tag` that services run, with what the checks for newer
 * images have learned from its registry. Whether a service is outdated is computed from these rows
 * on each read.
 */
import { bool, type Infer, int, list, map, obj, opt, str } from "@/src/model/json.ts";
import { metaFields } from "@/src/model/meta.ts";

const contentFields = {
  /**
   * The manifest of each platform, whose name is like `linux/amd64`. Absent until the image was
   * read, and empty if the registry no longer has it.
   */
  Platforms: opt(list(obj({ Name: str, Digest: str }))),
  /** The version that the image's configuration tells, and the part of it that is the major one. */
  Version: opt(str),
  Major: opt(str),
};
const Content = obj(contentFields);
export type Content = Infer<typeof Content>;

/**
 * One image of a tag. `SeenAt` is when fleet first saw it; a publisher can fake an image's own
 * date.
 */
const SeenDigest = obj({
  Digest: str,
  SeenAt: str,
  /**
   * Set if the digest was the tag's newest when fleet first saw it. Otherwise fleet has only seen a
   * service run it, and it may be older than the digests before it in the list.
   */
  WasNewest: opt(bool),
  ...contentFields,
});
export type SeenDigest = Infer<typeof SeenDigest>;

/** Its id is the image's name with the tag, as services write it. */
export const Tag = obj({
  ...metaFields,
  /** The digests that the tag had, or that services ran under it. Oldest first. */
  Digests: list(SeenDigest),
  /** The tag's digest in the registry at `CheckedAt`. */
  Newest: opt(str),
  CheckedAt: opt(str),
  /**
   * The tags of newer versions. Labels can make a service filter tags, so there is one entry for
   * each filter in use. `Filter` is its `filterKey`, which is empty if all tags count.
   */
  Versions: list(obj({
    Filter: str,
    /** A pattern of the filter is invalid or too slow. */
    IsBroken: opt(bool),
    Tags: list(obj({ Tag: str, IsMajor: bool, SeenAt: str })),
  })),
  /**
   * When the running images and the candidates were built, by digest or tag; 0 if unknown.
   */
  BuiltMs: opt(map(int)),
  /** When the next regular check is due. */
  DueAt: str,
  /** A person waits for the next check. */
  Wanted: opt(bool),
  /** That person needs only the tag's digest, not the list of tags. */
  OnlyDigest: opt(bool),
  /** When a person other than an administrator last asked for a check. It limits their rate. */
  WantedAt: opt(str),
  /** The checks that have begun since the last result. */
  Tries: opt(int),
  /** Why the last check was not complete, and since when checks fail. Viewers see it. */
  Failure: opt(obj({
    Reason: str,
    Since: str,
    /** Set if the tag's digest was checked, and only the search for newer tags failed. */
    OnlyVersions: opt(bool),
  })),
  /** After status 429, no tag of this registry is checked until then. */
  PausedUntil: opt(str),
});
export type Tag = Infer<typeof Tag>;

declare module "@/src/model/objects.ts" {
  interface Objects {
    tag: Tag;
  }
}
