/** Writes a checkout at the project's own path. All names are paths in the checkout. */
import { FleetError } from "@/src/base/errors.ts";
import { printableLine } from "@/src/base/printable.ts";
import { parseDotEnv, quoted } from "@/src/core/stack/variables/env_file.ts";
import type { Checkout, OwnFolder } from "@/src/features/stacks/read/checkout.model.ts";
import { type PackedEntry, REPLACED_FOLDER } from "@/src/model/project_files/packed_files.ts";
import { confirm } from "../confirm.ts";
import type { CliEnvironment, NewEntries } from "../environment.ts";
import type { VerbContext } from "../verb.ts";
import { checkoutEntries, type Entries, isMark, joined } from "./checkout_entries.ts";

const READABLE_BY_ALL = 0o004;
/** A checkout's `.env` has these for its paths. In the project's own folder, the shell has them. */
const SHELL_VARIABLES = ["HOME", "PWD"];

/** What must change in the folder. */
interface Update {
  readonly missing: Entries;
  /** Files with other content, and links with another target. */
  readonly outdated: Entries;
  readonly dropped: readonly string[];
  /** Entries that the folder has in another form, such as a link in place of a folder. */
  readonly skipped: readonly string[];
}

/** @throws FleetError conflict if the cluster lacks the person's own files; canceled */
export async function writeOwnFolder(
  { env, print, warn }: VerbContext,
  checkout: Checkout,
  own: OwnFolder,
  yes: boolean | undefined,
): Promise<void> {
  const files = await env.newEntries();
  const update = await planUpdate(files, own, await wantedEntries(env, checkout, own));
  const replaced = [...update.outdated.keys()].filter((name) => !isMark(name));
  const time = new Date(env.now()).toISOString().replaceAll(":", "");
  const keptFolder = joined(own.Root, checkout.Project, REPLACED_FOLDER);
  const keptIn = `${keptFolder}/${time}`;
  if (replaced.length > 0 && own.IsMerged) {
    const cause = "the cluster has one merged file, which must not replace the project's own";
    throw new FleetError("conflict", `${cause}: choose a new folder`);
  }
  if (replaced.length + update.dropped.length > 0) {
    for (const name of replaced) print(printableLine(`replaces ${name}`));
    for (const name of update.dropped) print(printableLine(`removes ${name}`));
    print(printableLine(`The present files are kept in ${keptIn}`));
    await confirm(env, "Bring the project's own folder up to date?", yes);
  }
  if (update.outdated.size + update.dropped.length > 0) await hideFromGit(files, keptFolder);
  await applyUpdate(files, update, { root: own.Root, keptIn });
  for (const name of update.skipped) {
    warn(printableLine(`Note: ${name} is a link or of another kind here, and stays as it is`));
  }
}

/** The checkout's entries, as this folder must have them. */
async function wantedEntries(
  env: CliEnvironment,
  checkout: Checkout,
  own: OwnFolder,
): Promise<Entries> {
  const { canCreateFor, kindAt } = await env.newEntries();
  const stored = [...checkoutEntries(checkout)];
  // In place, a container could not read a private file that has got another owner.
  const mayMount = stored.every(([, { mode, uid }]) => mode & READABLE_BY_ALL || canCreateFor(uid));
  const OwnPath = joined(own.Root, checkout.Project);
  const Mark = mayMount ? { ...checkout.Mark, OwnPath } : checkout.Mark;
  const [composeFile] = stored.at(-1)!;
  const hasProject = await kindAt(joined(own.Root, composeFile)) !== "missing";

  const wanted: Entries = new Map();
  for (const [name, entry] of checkoutEntries({ ...checkout, Mark })) {
    const path = joined(own.Root, name);
    if (own.DataPaths.some((data) => data !== "" && isWithin(name, data))) continue;
    // The person's own folder lacks nothing that a mark would stand in for.
    if (isMark(name) && hasProject && await kindAt(path) === "missing") continue;
    const isDotEnv = path === `${OwnPath}/.env`;
    const bytes = isDotEnv && await kindAt(path) === "file"
      ? updatedDotEnv(env, await env.readFile(path, "variables"), entry.bytes)
      : entry.bytes;
    const access = own.Access.find(({ Path }) => Path === name);
    const owner = access && { uid: access.Uid, gid: access.Gid };
    // A new folder stays private, and so does `.env`, which can have got secret values since.
    const mode = name === "" || isDotEnv ? entry.mode : access?.Mode ?? entry.mode;
    wanted.set(name, { ...entry, ...owner, mode, bytes });
  }
  return wanted;
}

/** The cluster has only the variables that the stack uses, so the folder keeps its others. */
function updatedDotEnv(env: CliEnvironment, present: Uint8Array, stored: Uint8Array): Uint8Array {
  const textOf = (bytes: Uint8Array) => new TextDecoder().decode(bytes);
  const variablesOf = (bytes: Uint8Array) =>
    parseDotEnv(".env", textOf(bytes), (name) => env.variable(name), undefined, {
      rules: "compose",
    });
  const presentVariables = variablesOf(present);
  const storedVariables = variablesOf(stored);
  const isCurrent = [...storedVariables].every(([name, value]) =>
    SHELL_VARIABLES.includes(name) || presentVariables.get(name) === value
  );
  if (isCurrent) return present;
  const others = [...presentVariables].filter(([name]) => !storedVariables.has(name))
    .map(([name, value]) => `${name}=${quoted(value)}\n`);
  return new TextEncoder().encode(`${textOf(stored).trimEnd()}\n${others.join("")}`);
}

const isWithin = (name: string, folder: string): boolean => `${name}/`.startsWith(`${folder}/`);

async function planUpdate(files: NewEntries, own: OwnFolder, wanted: Entries): Promise<Update> {
  const missing: Entries = new Map();
  const outdated: Entries = new Map();
  const skipped = new Set<string>();
  for (const [name, entry] of wanted) {
    const path = joined(own.Root, name);
    const state = await files.compareEntry(path, entry);
    // The person has named the root, so it may be a link.
    if (state === "same" || (name === "" && state === "other")) continue;
    const obstacle = await obstacleAbove(files, own.Root, name);
    if (obstacle !== undefined) skipped.add(obstacle);
    else if (state === "missing") missing.set(name, entry);
    else if (await files.kindAt(path) === entry.kind) outdated.set(name, entry);
    else skipped.add(name);
  }
  const dropped: string[] = [];
  for (const name of own.Dropped.filter((name) => !wanted.has(name))) {
    const kind = await files.kindAt(joined(own.Root, name));
    if (kind !== "file" && kind !== "link") continue;
    if (await obstacleAbove(files, own.Root, name) === undefined) dropped.push(name);
  }
  return { missing, outdated, dropped, skipped: [...skipped] };
}

/** The first parent that is a file or a link. A link can lead to files that others own. */
async function obstacleAbove(
  files: NewEntries,
  root: string,
  name: string,
): Promise<string | undefined> {
  const parts = name.split("/");
  for (let depth = 1; depth < parts.length; depth++) {
    const parent = parts.slice(0, depth).join("/");
    const kind = await files.kindAt(joined(root, parent));
    if (kind !== "folder" && kind !== "missing") return parent;
  }
  return undefined;
}

/** The replaced files include secrets, and the project may be a Git repository. */
async function hideFromGit(files: NewEntries, folder: string): Promise<void> {
  if (await files.kindAt(folder) !== "missing") return;
  const owner = { path: "", uid: 0, gid: 0 };
  await files.createEntries(
    new Map<string, PackedEntry>([
      [folder, { ...owner, kind: "folder", mode: 0o700, bytes: new Uint8Array() }],
      [`${folder}/.gitignore`, {
        ...owner,
        kind: "file",
        mode: 0o644,
        bytes: new TextEncoder().encode("*\n"),
      }],
    ]),
  );
}

async function applyUpdate(
  files: NewEntries,
  { missing, outdated, dropped }: Update,
  { root, keptIn }: { readonly root: string; readonly keptIn: string },
): Promise<void> {
  const created = new Map([...missing].map(([name, entry]) => [joined(root, name), entry]));
  await files.createEntries(created, { keepsOwners: true });
  for (const name of dropped) await files.setAside(joined(root, name), joined(keptIn, name));
  for (const [name, entry] of outdated) {
    const path = joined(root, name);
    if (entry.kind === "file") {
      await files.rewriteFile(path, entry.bytes, joined(keptIn, name));
    } else {
      await files.setAside(path, joined(keptIn, name));
      await files.createEntries(new Map([[path, entry]]));
    }
  }
}
