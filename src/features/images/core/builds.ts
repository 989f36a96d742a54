/** All projects with the same `image:` store their builds under one tag. This keeps them apart. */
import type { ControlContext } from "@/src/core/control/context.ts";

/** Of the projects of one image, and of the tags of each. The oldest make room. */
const MAX_BUILDS = 100;

export interface BuildNote {
  readonly stack: string;
  readonly name: string;
  readonly tag: string;
  readonly digest: string;
}

export function recordBuild({ tx }: ControlContext, { stack, name, tag, digest }: BuildNote): null {
  for (const image of [...tx.all("image")].filter(({ Name }) => Name === name)) {
    const [{ Builds = [] }, isLast] = [image, image.Digest === digest];
    const had = Builds.find(({ Stack }) => Stack === stack)?.Tags ?? [];
    if (had.includes(tag) === isLast) continue;
    const Tags = isLast ? [...had, tag].slice(-MAX_BUILDS) : had.filter((one) => one !== tag);
    const others = Builds.filter(({ Stack }) => Stack !== stack);
    tx.update("image", {
      ...image,
      Builds: [...others, { Stack: stack, Tags }].slice(-MAX_BUILDS),
    });
  }
  return null;
}
