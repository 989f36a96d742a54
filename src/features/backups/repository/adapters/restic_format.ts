/**
 * Reads and writes those parts of restic's repository format that fleet needs to patch a snapshot,
 * to check an index and to add a key; see "Design" in restic's references.
 */
import { Buffer } from "node:buffer";
import { createCipheriv, hash, randomBytes, scrypt } from "node:crypto";
import { zstdDecompressSync } from "node:zlib";
import { type BytePath, bytePath } from "@/src/features/volumes/disks/adapters/byte_paths.ts";
import { giveTurn } from "@/src/base/abortable.ts";

/** As `restic cat masterkey` prints it, in base64. */
export interface Key {
  readonly encrypt: string;
  readonly mac: { readonly k: string; readonly r: string };
}

/** The size of a nonce, and of a signature. */
const BLOCK = 16;
/** After signing this many bytes, other work gets a turn, so that the agent stays responsive. */
const BYTES_PER_TURN = 1024 * 1024;

export const idOf = (bytes: Uint8Array): string => hash("sha256", bytes, "hex");
const decoded = (base64: string) => Buffer.from(base64, "base64");
/** AES-CTR encrypts and decrypts by the same operation. */
const crypt = (key: Key, nonce: Buffer, bytes: Buffer): Buffer =>
  createCipheriv("aes-256-ctr", decoded(key.encrypt), nonce).update(bytes);

/** Encrypts with AES-256-CTR and signs with Poly1305-AES. */
export async function seal(key: Key, plain: Buffer): Promise<Buffer> {
  const nonce = randomBytes(BLOCK);
  const text = crypt(key, nonce, plain);
  const { poly1305 } = await import("@noble/ciphers/_poly1305.js");
  const pad = createCipheriv("aes-128-ecb", decoded(key.mac.k), null).update(nonce);
  const mac = poly1305.create(Buffer.concat([decoded(key.mac.r), pad]));
  for (let at = 0; at < text.length; at += BYTES_PER_TURN) {
    if (at > 0) await giveTurn();
    mac.update(text.subarray(at, at + BYTES_PER_TURN));
  }
  return Buffer.concat([nonce, text, mac.digest()]);
}

/**
 * Decrypts, without checking the signature. The caller checks a tree by its id, which is a hash.
 */
export const unseal = (key: Key, sealed: Buffer): Buffer =>
  crypt(key, sealed.subarray(0, BLOCK), sealed.subarray(BLOCK, -BLOCK));

/** The parameters of scrypt. It makes `p` passes, each over memory in proportion to `N` · `r`. */
export interface Cost {
  readonly N: number;
  readonly r: number;
  readonly p: number;
}

/** Takes no time, and so hinders no guessing. */
export const LEAST_COST: Cost = { N: 2, r: 1, p: 1 };
const MAX_SCRYPT_BYTES = 256 * 1024 * 1024;

export const derive = (
  password: string,
  salt: string | Buffer,
  bytes: number,
  cost: Cost,
): Promise<Buffer> =>
  new Promise((resolve, reject) =>
    scrypt(
      password,
      salt,
      bytes,
      { ...cost, maxmem: MAX_SCRYPT_BYTES },
      (error, key) => error ? reject(error) : resolve(key),
    )
  );

/**
 * The master key, encrypted with a key that is derived from the password.
 * @param remarks what `restic key list` shows
 */
export async function keyFile(
  masterKey: Key,
  password: string,
  cost: Cost,
  remarks: object = {},
): Promise<Buffer> {
  const salt = randomBytes(64);
  const derived = await derive(password, salt, 64, cost);
  const piece = (start: number, end: number) => derived.toString("base64", start, end);
  const passwordKey = { encrypt: piece(0, 32), mac: { k: piece(32, 48), r: piece(48, 64) } };
  const sealed = await seal(passwordKey, Buffer.from(JSON.stringify(masterKey)));
  const fields = { salt: salt.toString("base64"), data: sealed.toString("base64") };
  return Buffer.from(JSON.stringify({ ...remarks, kdf: "scrypt", ...cost, ...fields }));
}

/** Where a blob is in its pack, as restic's index lists it. */
export interface Blob {
  readonly id: string;
  readonly type: "data" | "tree";
  readonly offset: number;
  readonly length: number;
  readonly uncompressed_length?: number;
}

/** The bits in the first byte of a header's entry. */
const IS_TREE = 1;
const IS_COMPRESSED = 2;
const ID_BYTES = 32;

/**
 * Reads the header of a pack. An entry has one byte for the kind, four for the length, four more
 * for the uncompressed length of a compressed blob, and then the id.
 */
export function* blobsIn(header: Buffer): Generator<Blob> {
  let at = 0;
  let offset = 0;
  while (at < header.length) {
    const kind = header[at]!;
    const length = header.readUInt32LE(at + 1);
    const isCompressed = (kind & IS_COMPRESSED) !== 0;
    const compression = isCompressed ? { uncompressed_length: header.readUInt32LE(at + 5) } : {};
    const idStart = at + (isCompressed ? 9 : 5);
    at = idStart + ID_BYTES;
    const id = header.toString("hex", idStart, at);
    yield { id, type: kind & IS_TREE ? "tree" : "data", offset, length, ...compression };
    offset += length;
  }
}

/** Decrypts a blob, and decompresses it if necessary. */
export const plainBlob = (key: Key, blob: Blob, sealed: Buffer): Buffer =>
  blob.uncompressed_length === undefined
    ? unseal(key, sealed)
    : zstdDecompressSync(unseal(key, sealed), { maxOutputLength: blob.uncompressed_length });

/** A pack with one tree. */
export async function packOf(key: Key, tree: Buffer): Promise<Buffer> {
  const lengthOf = ({ length }: Buffer) => Buffer.from(Uint32Array.of(length).buffer);
  const blob = await seal(key, tree);
  const entry = [Buffer.of(IS_TREE), lengthOf(blob), Buffer.from(idOf(tree), "hex")];
  const header = await seal(key, Buffer.concat(entry));
  return Buffer.concat([blob, header, lengthOf(header)]);
}

/** A folder's entries by name. Each stays restic's own JSON, so no field or digit is lost. */
export type Tree = Map<BytePath, Buffer>;

const TREE_START = '{"nodes":[';
const TREE_END = "]}\n";
const QUOTE = '"'.charCodeAt(0);
const BACKSLASH = "\\".charCodeAt(0);
const OPEN = "{".charCodeAt(0);
const CLOSE = "}".charCodeAt(0);

/** Cuts a tree's JSON into its entries, by counting the braces outside of strings. */
export function parseTree(json: Buffer): Tree {
  const tree: Tree = new Map();
  let depth = 0;
  let nodeStart = 0;
  let isInString = false;
  for (let at = TREE_START.length; at < json.length - TREE_END.length; at++) {
    const byte = json[at];
    if (byte === BACKSLASH) {
      // Skip the escaped character.
      at++;
    } else if (byte === QUOTE) {
      isInString = !isInString;
    } else if (byte === OPEN && !isInString) {
      if (depth === 0) nodeStart = at;
      depth++;
    } else if (byte === CLOSE && !isInString) {
      depth--;
      if (depth !== 0) continue;
      const node = json.subarray(nodeStart, at + 1);
      tree.set(unquoted(fieldsOf(node).name), node);
    }
  }
  return tree;
}

export function encodeTree(tree: Tree): Buffer {
  const comma = Buffer.from(",");
  const nodes = [...tree.keys()].sort().flatMap((name) => [comma, tree.get(name)!]).slice(1);
  return Buffer.concat([Buffer.from(TREE_START), ...nodes, Buffer.from(TREE_END)]);
}

/** The fields that fleet reads of a tree's entry, which restic calls a "node". */
interface Fields {
  readonly name: string;
  /** For a folder, the id of its tree. */
  readonly subtree?: string;
  /** For a file, the ids of its blobs. */
  readonly content?: readonly string[] | null;
}

export const fieldsOf = (node: Buffer): Fields => JSON.parse(node.toString());

/**
 * Points a folder's entry at another tree. Quotes inside of JSON strings are escaped, so only the
 * field itself can match.
 */
export const withSubtree = (node: Buffer, id: string): Buffer =>
  Buffer.from(node.toString().replace(/(?<=,"subtree":")[0-9a-f]{64}/, id));

const CONTROL_CHARACTERS: Readonly<Record<string, string>> = {
  a: "\x07",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
};

/** The real bytes of an entry's name. restic stores it with the escapes of Go's `strconv.Quote`. */
const unquoted = (name: string): BytePath =>
  bytePath(name).replace(/\\(x..|u.{4}|U.{8}|.)/g, (_, escape: string) => {
    if (escape.length === 1) return CONTROL_CHARACTERS[escape] ?? escape;
    const character = String.fromCodePoint(parseInt(escape.slice(1), 16));
    return escape[0] === "x" ? character : bytePath(character);
  });
