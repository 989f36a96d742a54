import { type Infer, int, list, obj, opt, str } from "@/src/model/json.ts";
import { metaFields } from "@/src/model/meta.ts";

/** The folder in a node's data directory that has each file under the hex digits of its digest. */
export const IMAGE_FILES = "images/sha256";

/** A file of an image, named by the digest of its bytes. */
export const Blob = obj({ Digest: str, Size: int });
export type Blob = Infer<typeof Blob>;

/** A project has built the image. `Tags` has the tags under which this is its last build. */
const Build = obj({ Stack: str, Tags: list(str) });

/**
 * An image that the cluster stores: one manifest of one repository. An index (an image for several
 * platforms) lists the digests of its manifests, each of which is an image of its own.
 */
export const Image = obj({
  ...metaFields,
  /** The repository, such as `shop/web`. */
  Name: str,
  Digest: str,
  MediaType: str,
  /** Size of the manifest itself, in bytes. */
  Size: int,
  Tags: list(str),
  /** The configuration and the layers; empty for an index. */
  Blobs: list(Blob),
  /** Digests of the manifests in an index; empty for an image of one platform. */
  Manifests: list(str),
  /** Ids of the nodes that have all files of this image. */
  Nodes: list(str),
  /**
   * Id of the node that owns the image's tags: the last manager that pushed the image or, if no
   * manager has, the first worker that pushed it. Only the owner and managers can move the tags to
   * another image.
   */
  PushedOn: opt(str),
  /** Only for services with `image:`, whose name other projects can have too. */
  Builds: opt(list(Build)),
  /** The images of specs that this copy replaces (`rescued_image.ts`). Only the leader sets it. */
  Rescues: opt(list(str)),
});
export type Image = Infer<typeof Image>;

declare module "@/src/model/objects.ts" {
  interface Objects {
    image: Image;
  }
}

/** A node's description of an image that it has just stored. */
export const PushedImage = obj({
  Name: str,
  Digest: str,
  MediaType: str,
  Size: int,
  Tag: opt(str),
  Blobs: list(Blob),
  Manifests: list(str),
});
export type PushedImage = Infer<typeof PushedImage>;

/** A layer that a node is still receiving, and that other nodes can begin to copy. */
export interface EarlyUpload {
  /** The repository. */
  readonly name: string;
  /** The id of the upload. */
  readonly upload: string;
}

/** The manifest that a tag or digest of an image stands for. */
export const FoundImage = obj({ Digest: str, MediaType: str, Size: int });
export type FoundImage = Infer<typeof FoundImage>;

/**
 * An entry in the list of images. Images that are only part of an index get no entry of their own.
 */
export interface ListedImage {
  readonly ID: string;
  /** The image's name as written in service specs, without a tag. */
  readonly Name: string;
  readonly Digest: string;
  readonly Tags: readonly string[];
  readonly CreatedAt: string;
  /** Compressed size of all files, in bytes. */
  readonly Size: number;
  /** Names of the nodes that have all files of the image. */
  readonly Nodes: readonly string[];
  /** Names of the services that use the image or can roll back to it. */
  readonly Services: readonly string[];
  readonly Builds?: readonly Infer<typeof Build>[];
}
