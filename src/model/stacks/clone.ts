/** The mark of a stack that is a clone, and the names that its original's data has in it. */
import { FleetError } from "../../base/errors.ts";
import { STACKS_FOLDER } from "../containers/bind_settings.ts";
import { cleanPath, isFolder, isInside } from "../data/data_names.ts";
import { bool, type Infer, list, obj, opt, str } from "../json.ts";
import type { NetworkSpec } from "../networks/network.ts";
import type { StoredFeature } from "../objects.ts";
import type { TaskSpec } from "../services/service_spec.ts";
import type { View } from "../view.ts";

export const CloneMark = obj({
  /** The name of the original. That stack may have been removed. */
  Of: str,
  /** The moment of the data. */
  At: str,
  /** The id of the backup, if the data is from one. */
  Backup: opt(str),
  /** The original's volumes and folders of which the clone has a copy, by their names there. */
  Copied: list(str),
  /** The services that the clone leaves out, by their keys in the compose file. */
  Without: opt(list(str)),
  /** Set if the owner has opened the clone's way out. */
  IsOpen: opt(bool),
  /** Set if the clone only exists to prove a backup. It has no address, and no list shows it. */
  IsProof: opt(bool),
});
export type CloneMark = Infer<typeof CloneMark>;

/** A clone's mark with the name of its stack. */
export type Clone = CloneMark & { readonly Name: string };

/** The feature that stores the marks. */
export interface MarkingFeature extends StoredFeature {
  cloneMark?(view: View, stack: string): CloneMark | undefined;
}

/** Undefined if the stack is no clone. */
export function cloneOf(view: View, stack: string | undefined): Clone | undefined {
  if (!stack) return undefined;
  const features = view.features as readonly MarkingFeature[];
  const mark = features.find(({ cloneMark }) => cloneMark)?.cloneMark?.(view, stack);
  return mark && { ...mark, Name: stack };
}

/**
 * @param lack what a clone does not do or have, such as "has no standby"
 * @throws FleetError conflict if the stack is a clone
 */
export function checkIsNoClone(view: View, stack: string, lack: string): void {
  const clone = cloneOf(view, stack);
  if (!clone) return;
  throw new FleetError(
    "conflict",
    `${stack} is a clone, which ${lack}: do that with its original, ${clone.Of}`,
  );
}

/** The refusal of a command in the folder of a clone that no longer exists. */
export const removedClone = (name: string): FleetError =>
  new FleetError(
    "not-found",
    `the clone ${name} was removed: delete its folder, and make a new clone with fleet stack clone`,
  );

/** Whether the stack only exists to prove a backup. Whatever happens to it is the proof's result. */
export const isProofClone = (view: View, stack: string | undefined): boolean =>
  cloneOf(view, stack)?.IsProof === true;

/** The folder that has all folders of the clone, on each node. */
export const folderOfClone = (name: string): string => `${STACKS_FOLDER}/${name}`;

/**
 * The clone's own volume or folder in place of `source`. A name that is the clone's own already
 * stays. Folders keep their whole path, so a folder inside another one stays inside it.
 */
export function ownDataName({ Name, Of }: Pick<Clone, "Name" | "Of">, source: string): string {
  if (isFolder(source)) {
    const path = cleanPath(source);
    const own = folderOfClone(Name);
    return path === own || isInside(path, own) ? path : cleanPath(`${own}/_root${path}`);
  }
  if (source.startsWith(`${Name}_`)) return source;
  if (source.startsWith(`${Of}_`)) return Name + source.slice(Of.length);
  return `${Name}_from-${source}`;
}

/** Whether the clone has a copy of `source`, which can be a folder inside a copied one. */
export function isCopied({ Copied }: Pick<Clone, "Copied">, source: string): boolean {
  const name = isFolder(source) ? cleanPath(source) : source;
  return Copied.some((copied) => name === copied || isInside(name, copied));
}

/** Container label of a clone's services: `sealed`, or `open` if the clone has a way out. */
export const CLONE_LABEL = "io.fleet.clone";
/** Network label: its containers can only answer, and reach nothing outside it, not even the host. */
export const SEALED_LABEL = "io.fleet.sealed";

export const isOfClone = (task: TaskSpec | undefined): boolean =>
  task?.ContainerSpec?.Labels?.[CLONE_LABEL] !== undefined;

/** Whether the task's container stays off the mesh's network, which leads outside. */
export const isSealedTask = (task: TaskSpec | undefined): boolean =>
  task?.ContainerSpec?.Labels?.[CLONE_LABEL] === "sealed";

export const isSealedNetwork = ({ Labels, Internal }: NetworkSpec): boolean =>
  Internal === true && Labels?.[SEALED_LABEL] !== undefined;

/** The host name of a clone whose original has a domain. */
export const hostOfClone = (name: string): string =>
  `${name.toLowerCase().replaceAll("_", "-")}.lan`;
