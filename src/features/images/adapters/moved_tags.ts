/** Moves the engine's tag to a task's image, so that the task's container has the file's name for it. */
import { type EngineApi, engineCall, engineFind, engineGet } from "@/src/adapters/docker/engine.ts";
import { splitTag } from "@/src/adapters/docker/engine_pulls.ts";
import type { TagRequest } from "@/src/adapters/docker/cluster_images.ts";
import { LABEL } from "@/src/adapters/docker/labels.ts";
import { PROJECT_LABEL } from "@/src/model/stacks/compose_labels.ts";
import { settingsOf } from "@/src/model/containers/container_settings.ts";
import type { RemoteRepository } from "@/src/model/images/remote_image.ts";
import { type EngineImage, fullName } from "../core/cleanup.ts";
import { SavedMap } from "./saved_map.ts";
import { digestIn } from "@/src/model/images/image_digest.ts";

/** Of the digests of a tag's present image, the registry is asked for this many. */
const MAX_DIGESTS = 3;

interface Listed {
  readonly Id: string;
  readonly Image: string;
  readonly Labels?: Readonly<Record<string, string>> | null;
}

export class MovedTags {
  readonly #engine: EngineApi;
  /** The ids of the last two images to which each tag was moved. Empty once somebody has pulled the tag. */
  readonly #moved: SavedMap<readonly string[]>;

  constructor(engine: EngineApi, path: string) {
    this.#engine = engine;
    this.#moved = new SavedMap(path);
  }

  /** Whether the tag has this image only for a task's sake, so that no other service may take it. */
  has(tag: string, id: string): boolean {
    return this.#moved.all.get(fullName(tag))?.includes(id) ?? false;
  }

  notePull(name: string): void {
    if (this.#moved.all.get(fullName(name))?.length) this.#moved.set(fullName(name), []);
  }

  /**
   * Moves the tag if a pull would do the same, the registry still has the tag's present image, and
   * no container depends on the tag. A deployer can write any digest, so only the registry's word counts.
   * @throws if the engine, the registry or the disk fails
   */
  async maybeMove(
    { tag, digest, found, project }: TagRequest,
    open: () => Promise<Pick<RemoteRepository, "head">>,
    signal: AbortSignal,
  ): Promise<void> {
    const find = (name: string): Promise<EngineImage | undefined> =>
      engineFind(this.#engine, `/images/${name}/json`, signal);
    const [old, next] = await Promise.all([find(tag), find(found)]);
    if (!old || !next || old.Id === next.Id || await this.#isNeeded(tag, project, signal)) return;
    const [remote, parts] = [await open(), splitTag(tag)];
    if ((await remote.head(parts.tag)).digest !== digest) return;
    const wasMoved = this.has(tag, old.Id);
    if (!wasMoved && !await isServed(old, remote)) return;
    // The record comes first, and covers both images, so that a crash leaves no tag without one.
    await this.#moved.save(fullName(tag), wasMoved ? [old.Id, next.Id] : [next.Id]);
    if ((await find(tag))?.Id !== old.Id) return;
    const query = new URLSearchParams({ repo: parts.name, tag: parts.tag });
    await engineCall(this.#engine, "POST", `/images/${next.Id}/tag?${query}`, { signal });
  }

  /** Whether a container's successor would take the tag's image. Most tasks have a digest, or pull. */
  async #isNeeded(tag: string, project: string | undefined, signal: AbortSignal): Promise<boolean> {
    const all = await engineGet<Listed[]>(this.#engine, "/containers/json?all=true", signal);
    for (const { Id, Image, Labels } of all) {
      if (Labels?.[LABEL.owner]) {
        const { pull_policy = "always" } = settingsOf({ Labels });
        if (pull_policy === "always" || Labels[PROJECT_LABEL] === project) continue;
      }
      // The list has an id in the place of a name that has moved on.
      const named = Image.startsWith("sha256:")
        ? await engineFind<{ Config: Listed }>(this.#engine, `/containers/${Id}/json`, signal)
        : undefined;
      if (fullName(named?.Config.Image ?? Image) === fullName(tag)) return true;
    }
    return false;
  }

  close(): Promise<void> {
    return this.#moved.close();
  }
}

/** False for a build. In containerd's store it has a digest too, so the registry must tell. */
function isServed(image: EngineImage, remote: Pick<RemoteRepository, "head">): Promise<boolean> {
  const digests = [...new Set(image.RepoDigests?.map((name) => digestIn(name)!))];
  return Promise.any(digests.slice(0, MAX_DIGESTS).map((digest) => remote.head(digest)))
    .then(() => true, () => false);
}
