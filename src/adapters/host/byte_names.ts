/**
 * Gives files names that are not UTF-8, which Deno cannot pass. A name here has one character for
 * each byte. Only Linux takes such names, and elsewhere they get escapes, as in `%xe4`.
 */
import { Buffer } from "node:buffer";
import { FleetError } from "../../base/errors.ts";
import { escapedBytes } from "../../base/typable_path.ts";

const CALLS = {
  rename: { parameters: ["buffer", "buffer"], result: "i32" },
  symlink: { parameters: ["buffer", "buffer"], result: "i32" },
} as const;

/** Returns false if the system or the disk refuses. */
function tryCall(name: keyof typeof CALLS, first: Buffer, second: Buffer): boolean {
  if (Deno.build.os !== "linux") return false;
  const libc = Deno.dlopen("libc.so.6", CALLS);
  const cText = (bytes: Buffer) => new Uint8Array([...bytes, 0]);
  try {
    return libc.symbols[name](cText(first), cText(second)) === 0;
  } finally {
    libc.close();
  }
}

/** Windows takes no backslash in a name. */
const escapedName = (name: string): string =>
  name.replace(/[^ -~]/g, (byte) => escapedBytes(byte).replace("\\", "%"));

/** Renames the entry `path` of `folder`. @throws FleetError conflict */
export async function giveByteName(path: string, folder: string, name: string): Promise<void> {
  const bytes = Buffer.concat([Buffer.from(`${folder}/`), Buffer.from(name, "latin1")]);
  if (tryCall("rename", Buffer.from(path), bytes)) return;
  const escaped = escapedName(name);
  if (await Deno.lstat(`${folder}/${escaped}`).catch(() => undefined)) {
    throw new FleetError(
      "conflict",
      `this disk takes only names in UTF-8, and ${escaped} exists on it already: choose a disk of Linux for --to`,
    );
  }
  await Deno.rename(path, `${folder}/${escaped}`);
}

export async function linkToByteName(target: string, path: string): Promise<void> {
  if (tryCall("symlink", Buffer.from(target, "latin1"), Buffer.from(path))) return;
  await Deno.symlink(escapedName(target), path, { type: "file" });
}
