import { taggedImage } from "@/src/model/images/tagged_image.ts";

interface Image {
  readonly Id: string;
  readonly Created: string;
  Metadata?: { readonly LastTagTime: string };
  Manifests?: readonly { readonly ID: string; readonly Kind: string }[];
  readonly RepoDigests: readonly string[];
  readonly Config: { readonly Volumes: Readonly<Record<string, object>> };
}

/** An engine and its registry. The registry has every image, and `postgres` has a `VOLUME`. */
export class FakeImages {
  readonly #registry = new Map<string, Image>();
  /** By tags, digests and ids. */
  readonly #engine = new Map<string, Image>();
  readonly #all: Image[] = [];
  /** The id of the image of each service's container. */
  running: string | undefined;
  isStopped = false;
  /** The image to which the node has moved its tag for a task. */
  moved: string | undefined;
  /** The registry lists its images, and refuses their pulls with these words. */
  refusal: string | undefined;
  /** The engine's words if it refuses to give an image another name. */
  tagRefusal: string | undefined;
  /** Reproducible builds all have one date. */
  hasOneDate = false;
  /** containerd's store gives every image a digest, which it finds only under the image's tags. */
  usesContainerd = false;
  /** The engine's words for the names that it cannot get from the registry. */
  failure: (name: string) => string | undefined = () => undefined;
  /** The year in which builds move their tags. */
  year = 2026;
  /** The size of the images that are made from now on. */
  size = 1;
  /** The ids of the images that the node will store after their app's start. */
  readonly pending = new Set<string>();
  #tags = 0;

  /** Moves a tag in the registry, and returns the reference with the new digest. */
  push(tag: string): string {
    this.#registry.set(tag, this.#make(tag, true));
    return `${tag}@${this.#registry.get(tag)!.Id}`;
  }

  pull(name: string): void {
    const [tag = "", digest] = name.split("@");
    const image = this.#all.find(({ Id }) => Id === digest) ?? this.#served(tag);
    for (const key of [name, image.Id, `${tag}@${image.Id}`]) this.#engine.set(key, image);
  }

  /** Moves a tag in the engine, and returns the image's id. With `cached`, no image is made. */
  build(tag: string, cached?: string): string {
    const image = this.#engine.get(cached ?? "") ?? this.#make(tag, this.usesContainerd);
    image.Metadata = { LastTagTime: new Date(Date.UTC(this.year, 0, ++this.#tags)).toISOString() };
    this.#engine.set(tag, image).set(image.Id, image);
    return image.Id;
  }

  /** An unchanged build in containerd's store: a new index of the same image. */
  attest(tag: string): void {
    const ID = this.#engine.get(tag)!.Id;
    const index = this.#engine.get(this.build(tag))!;
    index.Manifests = [{ ID, Kind: "image" }, { ID: `of ${index.Id}`, Kind: "attestation" }];
  }

  /** Gives an image of the engine a name, as a node's pull of the cluster's copy does. */
  name(id: string, name: string): void {
    this.#engine.set(name, this.#engine.get(id)!);
  }

  /** Removes an image from the engine, with all of its names. */
  remove(name: string): void {
    const image = this.#engine.get(name);
    for (const [key, one] of this.#engine) if (one === image) this.#engine.delete(key);
  }

  answer(target: string): Response | undefined {
    const { pathname, searchParams } = new URL(target, "http://engine");
    const [, kind, name = ""] = /\/(images|distribution)\/(.+)\/json$/.exec(pathname) ?? [];
    const wanted = kind === "distribution" ? name : searchParams.get("fromImage");
    const message = wanted && (this.failure(wanted) ?? (kind ? undefined : this.refusal));
    if (message) return Response.json({ message }, { status: 500 });
    if (kind === "distribution") {
      return Response.json({ Descriptor: { digest: this.#served(name).Id } });
    }
    if (kind === "images") {
      const image = this.#engine.get(name) ?? this.#engine.get(taggedImage(name));
      return Response.json(image ?? { message: "no such image" }, { status: image ? 200 : 404 });
    }
    if (this.tagRefusal && pathname.endsWith("/tag")) {
      return new Response(this.tagRefusal, { status: 500 });
    }
    if (pathname.endsWith("/images/create")) this.pull(searchParams.get("fromImage")!);
    if (!pathname.endsWith("/containers/json")) return undefined;
    const isOfService = searchParams.get("filters")?.includes("service.id");
    const isListed = !this.isStopped || searchParams.get("all") !== "false";
    return Response.json(
      isOfService && isListed && this.running ? [{ ImageID: this.running }] : [],
    );
  }

  #served(name: string): Image {
    const tag = taggedImage(name);
    if (!this.#registry.has(tag)) this.push(tag);
    return this.#registry.get(tag)!;
  }

  /** An image's digest is its id, and depends only on its tag and its number under that tag. */
  #make(tag: string, isPushed: boolean): Image {
    const word = new TextEncoder().encode(tag).toHex();
    const number = this.#all.filter(({ Id }) => Id.endsWith(word)).length + 1;
    const Id = `sha256:${number}${word.padStart(63, "0")}`;
    const image = {
      Id,
      Size: this.size,
      Created: new Date(Date.UTC(2025, 0, this.hasOneDate ? 1 : number)).toISOString(),
      RepoDigests: isPushed ? [`${tag.split(":")[0]}@${Id}`] : [],
      Config: { Volumes: tag.startsWith("postgres") ? { "/var/lib/pg": {} } : {} },
    };
    this.#all.push(image);
    return image;
  }
}
