import type { Logger } from "../../base/log.ts";
import { damagedPath, reportRebuilt } from "./damaged_file.ts";
import type { StateFiles } from "./data_directory.ts";
import { exists, textOrEmpty } from "./maybe_file.ts";

/** By a file's name, a function that throws if the text is no such file. */
export type Parsers = Readonly<Record<string, (text: string) => unknown>>;

const sparePath = (path: string): string => `${path}.spare`;

/**
 * Keeps a spare copy of the small files that nothing could rebuild, and mends a damaged one from its
 * spare. Call it once, before anything reads the files. A spare is removed before its file changes,
 * so it never brings an older state back.
 */
export function sparedFiles(
  files: StateFiles,
  { folder, parsers, logger }: { folder: string; parsers: Parsers; logger: Logger },
): StateFiles {
  // Spares of several missing files are from before the node left its cluster or sealed its keys.
  // A single missing file is lost, and its spare is a person's way back.
  const orphans = Object.keys(parsers)
    .filter((name) => !exists(`${folder}/${name}`) && exists(`${folder}/${sparePath(name)}`));
  if (orphans.length > 1) { for (const name of orphans) files.remove(sparePath(name)); }
  for (const [name, parse] of Object.entries(parsers)) {
    try {
      mend(files, folder, name, parse, logger);
    } catch {
      // The reader of the file reports what is wrong with it.
    }
  }
  const isSpared = (name: string): boolean => Object.hasOwn(parsers, name);
  return {
    read: (name) => files.read(name),
    write(name, text) {
      if (!isSpared(name)) return files.write(name, text);
      files.remove(sparePath(name));
      files.write(name, text);
      writeSpare(`${folder}/${name}`, text);
    },
    remove(name) {
      if (isSpared(name)) [sparePath(name), damagedPath(name)].forEach(files.remove);
      files.remove(name);
    },
  };
}

function mend(
  files: StateFiles,
  folder: string,
  name: string,
  parse: Parsers[string],
  logger: Logger,
): void {
  const path = `${folder}/${name}`;
  if (!exists(path)) return;
  const [text, spare] = [textOrEmpty(path), textOrEmpty(sparePath(path))];
  if (text === spare) return;
  const isCutShort = spare.startsWith(text);
  if (!isCutShort && parses(parse, text)) return writeSpare(path, text);
  if (!parses(parse, spare)) return;
  // The rest of a key is as secret as the key, and would outlast its rotation.
  if (!name.includes("key")) Deno.copyFileSync(path, damagedPath(path));
  files.write(name, spare);
  reportRebuilt(path, logger);
}

function parses(parse: Parsers[string], text: string): boolean {
  try {
    parse(text);
    return true;
  } catch {
    return false;
  }
}

function writeSpare(path: string, text: string): void {
  try {
    Deno.writeTextFileSync(sparePath(path), text, { mode: 0o600 });
  } catch {
    // The next start writes a missing or partial spare again.
  }
}
