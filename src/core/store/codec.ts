import { concatBytes } from "../../base/concat_bytes.ts";
import { FleetError } from "../../base/errors.ts";
import {
  type Objects,
  type Schemas,
  schemasOf,
  type TableName,
  tablesIn,
} from "../../model/objects.ts";
import type { Change, View } from "../../model/view.ts";
import { canonical } from "../../model/json.ts";
import { checkReadable } from "../../model/upgrade/format.ts";

type Features = View["features"];

/** Version of the encoding. It is the first byte of every log entry and every snapshot. */
const FORMAT = 1;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

/**
 * Maximum size of an encoded transaction, the same as in SwarmKit. A larger transaction would hold
 * up the log for every client.
 */
const MAX_ENTRY_BYTES = 1.5 * 1024 * 1024;
/** Beyond this, encoding the rest only to name the exact size would stall the manager. */
const MAX_COUNTED_CHARS = 4 * MAX_ENTRY_BYTES;

/**
 * Encodes changes for the log, with fields in schema order and map keys sorted.
 * @throws FleetError invalid when too large
 */
export function encodeChanges(changes: readonly Change[], features: Features): Uint8Array {
  const schemas = schemasOf(features);
  let json = "";
  for (const change of changes) {
    if (json.length > MAX_COUNTED_CHARS) throw tooLarge(`more than ${json.length}`);
    const { op, table } = change;
    if (json !== "") json += ",";
    json += JSON.stringify(
      op === "remove"
        ? { op, table, id: change.id }
        : { op, table, object: canonical(schemas[table]!, change.object) },
    );
  }
  const bytes = framed(`[${json}]`);
  if (bytes.length > MAX_ENTRY_BYTES) throw tooLarge(`${bytes.length}`);
  return bytes;
}

const tooLarge = (bytes: string): FleetError =>
  new FleetError(
    "invalid",
    `the change needs ${bytes} bytes in the log; at most ${MAX_ENTRY_BYTES} fit`,
  );

/** @throws FleetError corrupt for a format or table that this program does not know */
export function decodeChanges(bytes: Uint8Array, features: Features): Change[] {
  const schemas = schemasOf(features);
  const changes = JSON.parse(unframed(bytes, "log entry")) as Change[];
  for (const change of changes) {
    checkTable(schemas, change.table, "log entry");
    if (change.table === "cluster" && change.op !== "remove") {
      checkReadable(change.object);
    }
  }
  return changes;
}

function checkTable(schemas: Schemas, table: TableName, what: string): void {
  if (Object.hasOwn(schemas, table)) return;
  throw new FleetError(
    "corrupt",
    `${what} has a table "${table}" that this fleet does not know; run the version that wrote it`,
  );
}

/** How many objects, or how many characters, to encode before yielding to the event loop. */
const SNAPSHOT_CHUNK = 250;
const SNAPSHOT_CHUNK_CHARS = 1024 * 1024;

/** Encodes captured tables. It awaits `pause` between chunks, so that heartbeats can be sent. */
export async function encodeSnapshot(
  captured: { index: number; tables: { [T in TableName]: readonly Objects[T][] } },
  features: Features,
  pause: () => Promise<void> = () => Promise.resolve(),
): Promise<Uint8Array> {
  const schemas = schemasOf(features);
  const parts: Uint8Array[] = [framed(JSON.stringify({ index: captured.index }) + "\n")];
  for (const table of tablesIn(schemas)) {
    const objects = [...captured.tables[table]].sort((a, b) => a.ID < b.ID ? -1 : 1);
    for (let i = 0; i < objects.length;) {
      const end = Math.min(i + SNAPSHOT_CHUNK, objects.length);
      let lines = "";
      while (i < end && lines.length < SNAPSHOT_CHUNK_CHARS) {
        lines += `${table} ${JSON.stringify(canonical(schemas[table]!, objects[i++]))}\n`;
      }
      parts.push(encoder.encode(lines));
      await pause();
    }
  }
  return concatBytes(parts);
}

/** @throws FleetError corrupt for a format or table that this program does not know */
export function decodeSnapshot(
  bytes: Uint8Array,
  features: Features,
): { index: number; tables: { [T in TableName]: Objects[T][] } } {
  const schemas = schemasOf(features);
  const tables = Object.fromEntries(tablesIn(schemas).map((table) => [table, []])) as unknown as {
    [T in TableName]: Objects[T][];
  };
  let head: { index: number } | undefined;
  // Decode line by line to save memory. Decoding everything into one string and then splitting it
  // into lines would make two more copies of the data.
  for (const line of linesOf(checkedBody(bytes, "snapshot"))) {
    if (!head) {
      head = JSON.parse(line) as { index: number };
      continue;
    }
    const space = line.indexOf(" ");
    const table = line.slice(0, space) as TableName;
    checkTable(schemas, table, "snapshot");
    (tables[table] as unknown[]).push(JSON.parse(line.slice(space + 1)));
  }
  if (!head) throw new FleetError("corrupt", "a snapshot without a head");
  checkReadable(tables.cluster[0]);
  return { index: head.index, tables };
}

/** Yields the non-empty lines. */
function* linesOf(bytes: Uint8Array): Generator<string> {
  for (let from = 0; from < bytes.length;) {
    const found = bytes.indexOf(10, from);
    const end = found < 0 ? bytes.length : found;
    if (end > from) yield decoder.decode(bytes.subarray(from, end));
    from = end + 1;
  }
}

function framed(json: string): Uint8Array {
  return concatBytes([Uint8Array.of(FORMAT), encoder.encode(json)]);
}

function unframed(bytes: Uint8Array, what: string): string {
  return decoder.decode(checkedBody(bytes, what));
}

/**
 * The bytes after the format number.
 * @throws FleetError corrupt
 */
function checkedBody(bytes: Uint8Array, what: string): Uint8Array {
  if (bytes[0] !== FORMAT) {
    throw new FleetError(
      "corrupt",
      `${what} has format ${
        bytes[0]
      }, this fleet reads format ${FORMAT}; run the version that wrote it`,
    );
  }
  return bytes.subarray(1);
}
