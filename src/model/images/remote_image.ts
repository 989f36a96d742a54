/** The interface to a registry outside the cluster, and the parsers of that registry's answers. */
import { FleetError } from "../../base/errors.ts";
import { decode, type Infer, labels, list, obj, opt, str } from "../json.ts";

export interface FetchedManifest {
  readonly bytes: Uint8Array;
  readonly mediaType: string;
}

/** The answer to a HEAD request for a tag. */
export interface TagHead {
  readonly digest: string;
  /** The registry limits pulls, and at most half of them are left. */
  readonly isScarce: boolean;
}

/**
 * One repository of a registry. Each method throws a FleetError: unavailable, unauthorized or
 * not-found. After status 429, the error has the fact `retryAfterMs`.
 */
export interface RemoteRepository {
  /** Registries do not count this as a pull. */
  head(tag: string): Promise<TagHead>;
  /** Docker Hub counts this as a pull. */
  manifest(digest: string): Promise<FetchedManifest>;
  blob(digest: string): AsyncIterable<Uint8Array>;
  /** An image's configuration. */
  config(digest: string): Promise<Uint8Array>;
  /** The tags that pass `keeps`. Some repositories have 200,000 others. */
  tags(keeps: (tag: string) => boolean): Promise<readonly string[]>;
}

const platformFields = { architecture: opt(str), os: opt(str), variant: opt(str) };

/** An index has `manifests`, and the manifest of one platform has `config`. */
const Manifest = obj({
  manifests: opt(list(obj({ digest: str, platform: opt(obj(platformFields)) }))),
  config: opt(obj({ digest: str })),
});

const ImageConfig = obj({
  ...platformFields,
  created: opt(str),
  config: opt(obj({ Env: opt(list(str)), Labels: opt(labels) })),
});
export type ImageConfig = Infer<typeof ImageConfig>;

/** @throws FleetError invalid */
export const manifestIn = (bytes: Uint8Array): Infer<typeof Manifest> =>
  decode(Manifest, parsed(bytes), "the manifest");

/** @throws FleetError invalid */
export const configIn = (bytes: Uint8Array): ImageConfig =>
  decode(ImageConfig, parsed(bytes), "the image's configuration");

/** Parses a repository's list of tags, and drops invalid names. @throws FleetError invalid */
export const tagsIn = (bytes: Uint8Array): readonly string[] =>
  (decode(obj({ tags: opt(list(str)) }), parsed(bytes), "the list of tags").tags ?? [])
    .filter((tag) => /^\w[\w.-]{0,127}$/.test(tag));

/** Parses the answer of a registry's token service. @throws FleetError invalid */
export function tokenIn(bytes: Uint8Array): string {
  const Answer = obj({ token: opt(str), access_token: opt(str) });
  const { token, access_token: other = "" } = decode(Answer, parsed(bytes), "the registry's token");
  return token || other;
}

function parsed(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder().decode(bytes));
  } catch {
    throw new FleetError("invalid", "the registry's answer is not JSON");
  }
}
