/**
 * Keeps the bytes that restic loses in a snapshot's tags. restic's JSON turns each byte that is not
 * UTF-8 into U+FFFD: before 0.16 in the target of a link, and always in the name of an attribute.
 */
import { promisify } from "node:util";
import { deflate, inflate } from "node:zlib";
import * as v from "valibot";
import type { BytePath } from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import { valuesOf } from "./read_tags.ts";
import { EXACT } from "./tag_names.ts";

/** The tags are arguments of restic, and the kernel allows about twice as many characters. */
const MAX_CHARS = 1_000_000;
/** The kernel allows 128 KiB for one argument. */
const CHARS_PER_TAG = 100_000;
/** The limit before the compression, which bounds the agent's memory. */
export const MAX_EXACT_BYTES = 16 * 1024 * 1024;
/** If the entries exceed a limit, each further try keeps this part of them. */
const KEPT_PART = 0.8;

/** All texts have one character for each byte. */
const ExactEntry = v.object({
  /** The target of a link. */
  target: v.optional(v.string()),
  /** The extended attributes with such names. Two names can become one, so the values are here. */
  attributes: v.optional(v.array(v.object({ name: v.string(), value: v.string() }))),
});
export type ExactEntry = v.InferOutput<typeof ExactEntry>;

const StoredEntries = v.array(v.tuple([v.string(), ExactEntry]));

/** The files, folders and links with bytes that restic can lose, by their paths. */
export type ExactBytes = ReadonlyMap<BytePath, ExactEntry>;

interface ExactTags {
  readonly tags: readonly string[];
  /** False if some entries did not fit. */
  readonly isComplete: boolean;
}

/** Equal entries give equal tags, and no entries give none. */
export async function exactTags(exact: ExactBytes): Promise<ExactTags> {
  const entries = [...exact].sort(([a], [b]) => a < b ? -1 : 1);
  for (let count = entries.length; count > 0; count = Math.floor(KEPT_PART * count)) {
    const json = new TextEncoder().encode(JSON.stringify(entries.slice(0, count)));
    if (json.length > MAX_EXACT_BYTES) continue;
    const text = (await promisify(deflate)(json)).toString("base64");
    if (text.length > MAX_CHARS) continue;
    return { tags: numberedTags(text), isComplete: count === entries.length };
  }
  return { tags: [], isComplete: entries.length === 0 };
}

/** restic can reorder tags, so each piece gets a number. */
function numberedTags(text: string): string[] {
  const tags: string[] = [];
  for (let start = 0; start < text.length; start += CHARS_PER_TAG) {
    tags.push(`${EXACT}${tags.length}=${text.slice(start, start + CHARS_PER_TAG)}`);
  }
  return tags;
}

/** Broken tags give no entries, because they must not prevent the restore of the files. */
export async function exactBytesOf(
  tags: readonly string[] | null | undefined,
): Promise<ExactBytes> {
  const pieces = valuesOf(tags, EXACT).sort((a, b) => parseInt(a) - parseInt(b));
  if (pieces.length === 0) return new Map();
  const text = pieces.map((piece) => piece.slice(piece.indexOf("=") + 1)).join("");
  try {
    const packed = Uint8Array.fromBase64(text);
    const json = await promisify(inflate)(packed, { maxOutputLength: MAX_EXACT_BYTES });
    return new Map(v.parse(StoredEntries, JSON.parse(json.toString())));
  } catch {
    return new Map();
  }
}
