/** The checkout of a clone for its deployer. It has only what that person can read in other answers. */
import { refusal } from "@/src/core/access/changes.ts";
import type { Checkout } from "@/src/features/stacks/read/checkout.model.ts";
import type { Version } from "@/src/features/stacks/records/model/stack.ts";
import { versionInUse } from "@/src/features/stacks/versions/model/stack_lookups.ts";
import { shownProject } from "@/src/features/stacks/versions/model/version_files.ts";
import type { Person } from "@/src/model/access/person.ts";
import { type Clone, cloneOf } from "@/src/model/stacks/clone.ts";
import type { ProjectEntry } from "@/src/model/stacks/stack_project.ts";
import type { View } from "@/src/model/view.ts";
import { type CheckoutRequest, planCheckout } from "./checkout.ts";

/** @throws FleetError forbidden if the stack is no clone */
export function cloneToCheckOut(view: View, stack: string, person: Person): Clone {
  const clone = cloneOf(view, stack);
  if (clone) return clone;
  throw refusal(person, `check ${stack} out, because it is no clone: ask an administrator`);
}

/** Its notes name the files and variables that the deployer must add. */
export function planDeployersCheckout(
  view: View,
  clone: Clone,
  given: CheckoutRequest,
): Checkout {
  const request = { ...given, folder: undefined };
  const { state, file } = request;
  const whole = state.Version!;
  const Version = readableVersion(whole, versionInUse(view, clone.Of));
  const Files = state.Files.filter(({ Kind }) => Kind === "config");
  const checkout = planCheckout(view, { ...request, state: { ...state, Version, Files } });

  const written = checkout.Items.map(({ Path }) => Path);
  const paths = planCheckout(view, request).Items.map(({ Path }) => Path)
    .filter((path) => !written.includes(path) && !/(^|\/)\.env$/.test(path));
  const shown = variableNames(Version);
  const variables = [
    ...variableNames(whole),
    ...Object.values(file.secrets).flatMap(({ environment }) => environment ?? []),
  ].filter((name) => !shown.includes(name));
  const lacking = [...new Set([...paths, ...variables])];
  if (lacking.length === 0) return checkout;
  const note = `only administrators get ${lacking.join(", ")}: add your own before fleet up`;
  return { ...checkout, Notes: [...checkout.Notes, note] };
}

const variableNames = ({ Project }: Version): string[] =>
  Project?.Variables.map(({ Name }) => Name) ?? [];

/** @param original its marks count too, because the clone's version can be from an older backup */
function readableVersion(version: Version, original: Version | undefined): Version {
  const { Project, Folder, ...rest } = version;
  const { Variables, Files } = shownProject(version, original);
  const isShown = ({ Secret }: ProjectEntry): boolean => !Secret;
  const shown = { Variables: Variables.filter(isShown), Files: Files.filter(isShown) };
  return {
    ...rest,
    ...(Project && { Project: shown }),
    ...(Folder && { Folder: withoutTexts(Folder) }),
  };
}

/** `OnDisk` has the comments of `.env`, and the files that no version shows. */
function withoutTexts(folder: NonNullable<Version["Folder"]>): NonNullable<Version["Folder"]> {
  if (!folder.Origin) return folder;
  const { OnDisk: _, ...Origin } = folder.Origin;
  return { ...folder, Origin };
}
