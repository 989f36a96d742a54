/**
 * Reads and writes tar archives (POSIX pax) as streams, so that files of any size pass with little
 * memory. Only files, folders and symbolic links are known. Paths and link targets have one
 * character for each byte, because file names need not be UTF-8.
 */
// @ts-types="./exodus_bytes.d.ts"
import { isomorphicDecode, isomorphicEncode } from "@exodus/bytes/encoding-lite.js";
import { concatBytes } from "./concat_bytes.ts";
import { FleetError, messageOf } from "./errors.ts";
import { printableLine } from "./printable.ts";

export interface TarHeader {
  /** Relative, without a slash at its end. */
  readonly path: string;
  readonly type: "file" | "folder" | "link";
  readonly size: number;
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  /** Seconds since 1970. */
  readonly mtime: number;
  /** Where a link leads. */
  readonly target?: string;
}

export interface TarItem extends TarHeader {
  /** Can be read only until the next item is requested. */
  readonly body: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}

const BLOCK = 512;
const MAX_PAX_BYTES = 1024 * 1024;
const FLAGS = { file: "0", link: "2", folder: "5" } as const;
/** The flag of an entry that has long or large values for the next entry. */
const PAX_FLAG = "x";
/** The pax key with which a failed archive says why it ends. */
const FAILURE_KEY = "FLEET.failure";
/** The offset and the length of each field in a header. */
const FIELDS = {
  path: [0, 100],
  mode: [100, 8],
  uid: [108, 8],
  gid: [116, 8],
  size: [124, 12],
  mtime: [136, 12],
  checksum: [148, 8],
  flag: [156, 1],
  linkpath: [157, 100],
  magic: [257, 8],
  prefix: [345, 155],
} as const;
type Field = keyof typeof FIELDS;

const paddingOf = (size: number): number => (BLOCK - size % BLOCK) % BLOCK;

/** Converts between text and the form with one character for each byte. */
export const toTarPath = (text: string): string => isomorphicDecode(new TextEncoder().encode(text));
export const fromTarPath = (path: string): string =>
  new TextDecoder().decode(isomorphicEncode(path));

const broken = (): FleetError =>
  new FleetError(
    "unavailable",
    "the download has ended early: try again, and if that fails too, run fleet volume check",
    { facts: { isCutOff: true } },
  );

/**
 * The archive gets its end only after the last item, so a reader notices every failure. A failure
 * between two items also leaves its reason in the archive, because a cut stream carries none.
 */
export async function* writeTar(
  items: AsyncIterable<TarItem> | Iterable<TarItem>,
): AsyncGenerator<Uint8Array> {
  let isInItem = false;
  try {
    for await (const item of items) {
      isInItem = true;
      yield* entryOf(item);
      isInItem = false;
    }
  } catch (error) {
    if (!isInItem) yield paxEntry({ [FAILURE_KEY]: toTarPath(messageOf(error)) });
    throw error;
  }
  yield new Uint8Array(2 * BLOCK);
}

async function* entryOf(item: TarItem): AsyncGenerator<Uint8Array> {
  yield headerOf(item);
  let written = 0;
  for await (const bytes of item.body) {
    written += bytes.length;
    if (written > item.size) throw broken();
    if (bytes.length > 0) yield bytes;
  }
  if (written < item.size) throw broken();
  if (paddingOf(written) > 0) yield new Uint8Array(paddingOf(written));
}

/** A pax entry with the exact values, and then the classic header with the values that fit. */
function headerOf({ path, type, size, mode, uid, gid, mtime, target }: TarHeader): Uint8Array {
  const values = { path, size, uid, gid, mtime, ...(target !== undefined && { linkpath: target }) };
  return concatBytes([paxEntry(values), blockOf({ ...values, mode, flag: FLAGS[type] })]);
}

function paxEntry(values: Readonly<Record<string, string | number>>): Uint8Array {
  const pax = isomorphicEncode(
    Object.entries(values).map(([key, value]) => paxRecord(key, value)).join(""),
  );
  return concatBytes([
    blockOf({ path: "pax", size: pax.length, flag: PAX_FLAG }),
    pax,
    new Uint8Array(paddingOf(pax.length)),
  ]);
}

/** A record begins with its length, which counts its own digits. */
function paxRecord(key: string, value: string | number): string {
  const rest = ` ${key}=${value}\n`;
  const guess = rest.length + String(rest.length).length;
  return `${rest.length + String(guess).length}${rest}`;
}

function blockOf(values: Partial<Record<Field, string | number>>): Uint8Array {
  const block = new Uint8Array(BLOCK);
  const write = (field: Field, value: string | number): void => {
    const [offset, length] = FIELDS[field];
    const text = typeof value === "string" ? value : octal(value, length - 1);
    block.set(isomorphicEncode(text.slice(0, length)), offset);
  };
  // The checksum is computed with spaces in its own place.
  const all = { ...values, magic: "ustar\x0000", checksum: " ".repeat(8) };
  for (const [field, value] of Object.entries(all)) write(field as Field, value);
  write("checksum", `${octal(block.reduce((sum, byte) => sum + byte, 0), 6)}\0 `);
  return block;
}

/** A number that does not fit becomes 0. */
function octal(value: number, digits: number): string {
  const fits = value >= 0 && value < 8 ** digits;
  return (fits ? Math.floor(value) : 0).toString(8).padStart(digits, "0");
}

/**
 * Skips entries of other types. The caller must check the paths.
 * @throws FleetError unavailable if the archive is malformed or lacks its end
 */
export async function* readTar(source: AsyncIterable<Uint8Array>): AsyncGenerator<TarItem> {
  const input = new Input(source);
  try {
    let pax = new Map<string, string>();
    while (true) {
      const block = await input.exactly(BLOCK);
      if (block.every((byte) => byte === 0)) return await input.finish();
      const flag = fieldOf(block, "flag");
      const size = numberOf(block, "size", pax);
      if (!Number.isSafeInteger(size) || size < 0) throw broken();
      const end = input.position + size;
      if (flag === PAX_FLAG) {
        if (size > MAX_PAX_BYTES) throw broken();
        pax = parsePax(isomorphicDecode(await input.exactly(size)));
        const failure = pax.get(FAILURE_KEY);
        if (failure) throw new FleetError("unavailable", printableLine(fromTarPath(failure)));
      } else {
        const header = parseHeader(block, pax);
        pax = new Map();
        if (header) yield { ...header, body: input.until(end) };
      }
      await input.skipTo(end + paddingOf(size));
    }
  } finally {
    await input.close();
  }
}

function fieldOf(block: Uint8Array, field: Field): string {
  const [offset, length] = FIELDS[field];
  return isomorphicDecode(block.subarray(offset, offset + length)).split("\0")[0]!;
}

const numberOf = (block: Uint8Array, field: Field, pax: ReadonlyMap<string, string>): number =>
  pax.has(field) ? Number(pax.get(field)) : parseInt(fieldOf(block, field), 8) || 0;

function parseHeader(block: Uint8Array, pax: ReadonlyMap<string, string>): TarHeader | undefined {
  const types = Object.keys(FLAGS) as TarHeader["type"][];
  const type = types.find((type) => FLAGS[type] === fieldOf(block, "flag"));
  if (!type) return undefined;
  const shortPath = [fieldOf(block, "prefix"), fieldOf(block, "path")].filter(Boolean).join("/");
  return {
    path: (pax.get("path") ?? shortPath).replace(/^\/|\/$/g, ""),
    type,
    size: numberOf(block, "size", pax),
    mode: numberOf(block, "mode", pax) & 0o7777,
    uid: numberOf(block, "uid", pax),
    gid: numberOf(block, "gid", pax),
    mtime: numberOf(block, "mtime", pax),
    ...(type === "link" && { target: pax.get("linkpath") ?? fieldOf(block, "linkpath") }),
  };
}

/** Reads records of the form `LENGTH KEY=VALUE\n`. */
function parsePax(text: string): Map<string, string> {
  const values = new Map<string, string>();
  for (let rest = text; rest !== "";) {
    const [start, length, key] = /^(\d+) ([^=]+)=/.exec(rest) ?? [];
    if (start === undefined || Number(length) <= start.length) throw broken();
    values.set(key!, rest.slice(start.length, Number(length) - 1));
    rest = rest.slice(Number(length));
  }
  return values;
}

/** A stream of bytes from which a reader takes counted pieces. */
class Input {
  /** The number of bytes that were taken. */
  position = 0;
  readonly #chunks: AsyncIterator<Uint8Array>;
  #held: Uint8Array = new Uint8Array();

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#chunks = source[Symbol.asyncIterator]();
  }

  async #take(maxBytes: number): Promise<Uint8Array> {
    while (this.#held.length === 0) {
      const next = await this.#chunks.next();
      if (next.done) throw broken();
      this.#held = next.value;
    }
    const piece = this.#held.subarray(0, maxBytes);
    this.#held = this.#held.subarray(piece.length);
    this.position += piece.length;
    return piece;
  }

  async *until(end: number): AsyncGenerator<Uint8Array> {
    while (this.position < end) yield await this.#take(end - this.position);
  }

  async exactly(count: number): Promise<Uint8Array> {
    return concatBytes(await Array.fromAsync(this.until(this.position + count)));
  }

  async skipTo(end: number): Promise<void> {
    while (this.position < end) await this.#take(end - this.position);
  }

  /** Reads to the end, because the source can still fail after its last byte. */
  async finish(): Promise<void> {
    let next = await this.#chunks.next();
    while (!next.done) next = await this.#chunks.next();
  }

  async close(): Promise<void> {
    await this.#chunks.return?.();
  }
}
