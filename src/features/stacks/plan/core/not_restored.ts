/**
 * Warns of the secrets, configs and images that a rollback to a version of a stack does not bring
 * back. The version's `Parts` list those that it has run with.
 */
import type { View } from "@/src/model/view.ts";
import type { Version } from "../../records/model/stack.ts";
import type { PlannedFile } from "../../writes/core/writes.ts";

/** @param files the secrets and configs as the rollback plans them */
export function notRestored(
  view: View,
  files: readonly PlannedFile[],
  { Number, Parts, Folder }: Version,
): string[] {
  const version = `version ${Number}`;
  if (!Parts) {
    return [`only the file of ${version} was kept: its configs and image digests are not restored`];
  }
  // Files of the project's folder reach the nodes packed in secrets. These get no warning here.
  const packedSecrets = Folder?.Paths?.flatMap((path) => path.Parts) ?? [];
  const warnings: string[] = [];
  for (const { Kind, Name, ID } of Parts.Files) {
    const idNow = view.byName(Kind, Name)?.ID ?? ID;
    if (idNow === ID || packedSecrets.includes(Name)) continue;
    const getsData = files.some((file) =>
      file.kind === Kind && file.name === Name && file.data !== undefined
    );
    if (getsData) continue;
    const reason = Kind === "config"
      ? "it is external, or its old data was removed"
      : "deploy the old value if the services need it";
    warnings.push(`${Kind} ${Name} has changed since ${version}, and stays as it is: ${reason}`);
  }
  for (const { Name, Image } of Parts.Services) {
    // An image with a digest, as in `nginx:1@sha256:…`, is restored exactly.
    if (Image.includes("@")) continue;
    warnings.push(
      `service ${Name}: ${version} has no digest of ${Image}, so only the tag is restored`,
    );
  }
  return warnings;
}
