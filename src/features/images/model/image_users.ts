/** The hooks through which higher features name the images that they need besides those of tasks. */
import type { StoredFeature } from "@/src/model/objects.ts";
import type { View } from "@/src/model/view.ts";

/** The images of one stored version of a stack. */
interface VersionImages {
  readonly Stack: string;
  readonly Services: readonly { readonly Name: string; readonly Image: string }[];
}

export interface ImageUserFeature extends StoredFeature {
  readonly versionImages?: {
    /** Those of all stored versions. */
    kept(view: View): Iterable<VersionImages>;
    /** Those of the versions that `up` or a rollback is likely to start. */
    recent(view: View): string[];
    /** Those of each stack's newest version that has run. */
    current(view: View): string[];
  };
  /** The images that the node must pull now, before it has a task with them. */
  imagesToPull?(view: View, nodeId: string): string[];
}

const usersIn = (view: View): readonly ImageUserFeature[] => view.features;

export const keptVersions = (view: View): VersionImages[] =>
  usersIn(view).flatMap(({ versionImages }) => [...versionImages?.kept(view) ?? []]);

export const imagesOfVersions = (view: View, which: "recent" | "current"): string[] =>
  usersIn(view).flatMap(({ versionImages }) => versionImages?.[which](view) ?? []);

export const imagesPulledEarly = (view: View, nodeId: string): string[] =>
  usersIn(view).flatMap((feature) => feature.imagesToPull?.(view, nodeId) ?? []);
