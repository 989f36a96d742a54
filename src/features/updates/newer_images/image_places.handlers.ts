/**
 * Adds to the report of newer images the line of the compose file that a person must edit. They are
 * cached for each version of a stack.
 */
import type { ComposeReader } from "@/src/api/compose_reader.ts";
import { kindOf } from "@/src/base/errors.ts";
import type { Version } from "@/src/features/stacks/records/model/stack.ts";
import { composeTexts, type FileLine, type ImageSource, withPlace } from "./core/image_places.ts";
import type { ServiceUpdates } from "./model/outdated.ts";

type LineReader = Pick<ComposeReader, "imageLines">;

/** The files of a version never change. An entry lives as long as the store has its version. */
const CACHE = new WeakMap<Version, Promise<FileLine[]>>();

/**
 * Adds its line to each `Change`. Never throws: without a line, the change names only the image.
 */
export async function withFileLines(
  report: readonly ServiceUpdates[],
  sources: ReadonlyMap<string, ImageSource>,
  reader: LineReader | undefined,
): Promise<ServiceUpdates[]> {
  const lines = new Map<Version, FileLine[]>();
  for (const { version } of sources.values()) {
    if (!lines.has(version)) lines.set(version, await linesOf(version, reader));
  }
  return report.map((entry) => {
    const source = sources.get(entry.ID);
    return source ? withPlace(entry, source.written, lines.get(source.version)!) : entry;
  });
}

function linesOf(version: Version, reader: LineReader | undefined): Promise<FileLine[]> {
  const lines = CACHE.get(version) ?? readLines(version, reader).catch((error: unknown) => {
    // Files that exceed the reader's limits would exceed them again.
    if (kindOf(error) !== "invalid") CACHE.delete(version);
    return [];
  });
  CACHE.set(version, lines);
  return lines;
}

/** Without a reader process, the parser runs in this process. */
async function readLines(version: Version, reader: LineReader | undefined): Promise<FileLine[]> {
  const parser = reader ?? await import("@/src/core/stack/write/image_lines.ts");
  const files = composeTexts(version);
  const linesByFile = await parser.imageLines(files.map(({ text }) => text));
  return files.flatMap(({ File }, i) =>
    linesByFile[i]!.map((line) => ({ ...line, ...(File && { File }) }))
  );
}
