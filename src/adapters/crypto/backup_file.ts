import { Buffer } from "node:buffer";
import { randomBytes, scrypt } from "node:crypto";
import { gunzip, gzip } from "node:zlib";
import { promisify } from "node:util";
import { FleetError } from "../../base/errors.ts";
import { KEY_BYTES, open, seal } from "./sealing.ts";

/**
 * A backup file consists of `FLEETBK2`, the scrypt cost parameters, a salt, and the content. The
 * content is compressed and then encrypted with AES-256-GCM, using a key that scrypt (RFC 7914)
 * derives from the passphrase. The cost parameters take three bytes: log2(N), r and p. The
 * `FLEETBK1` format has no cost field and always uses {@link FIRST_COST}.
 */
const MAGIC = "FLEETBK";
const MAGIC_BYTES = MAGIC.length + 1;
const COST_BYTES = 3;
const SALT_BYTES = 16;

/**
 * The scrypt cost parameters. Deriving a key makes p passes over 128 · r · 2^logN bytes of memory.
 */
interface Cost {
  readonly logN: number;
  readonly r: number;
  readonly p: number;
}
const FIRST_COST: Cost = { logN: 16, r: 8, p: 1 };
/**
 * The scrypt cost for new backups. Deriving a key takes about half a second of CPU time and 128 MiB
 * of memory, which even small machines can spare.
 */
const COST: Cost = { logN: 17, r: 8, p: 2 };
/** Limits for the cost in a file's header. A file with a higher cost is damaged or malicious. */
const MAX_MEMORY_BYTES = 1024 * 1024 * 1024;
const MAX_PASSES = 64;
const CONTEXT = "the backup";
/**
 * The limit for the unpacked content, so that a damaged or malicious file cannot fill the memory.
 */
const MAX_CONTENT_BYTES = 2 * 1024 * 1024 * 1024;

const MAX_KEPT_KEYS = 32;

/**
 * Keeps derived keys, for a passphrase that stays in memory anyway. The files that are sealed with
 * one keyring share a salt, and each has its own nonce.
 */
export class Keyring {
  readonly salt: Uint8Array = new Uint8Array(randomBytes(SALT_BYTES));
  readonly #keys = new Map<string, Uint8Array>();

  async keyOf(passphrase: string, salt: Uint8Array, cost: Cost): Promise<Uint8Array> {
    const name = [cost.logN, cost.r, cost.p, salt.toHex(), passphrase].join();
    const kept = this.#keys.get(name);
    if (kept) return kept;
    const key = await deriveKey(passphrase, salt, cost);
    if (this.#keys.size >= MAX_KEPT_KEYS) this.#keys.clear();
    this.#keys.set(name, key);
    return key;
  }
}

/** For the backup repository's password, with which every backup seals a record and a state. */
export const repositoryKeyring: Keyring = new Keyring();

/** Compresses and encrypts `content`. */
export async function sealBackup(
  content: Uint8Array,
  passphrase: string,
  keyring: Keyring = new Keyring(),
): Promise<Uint8Array> {
  const { salt } = keyring;
  const body = seal(await keyring.keyOf(passphrase, salt, COST), await compress(content), CONTEXT);
  const head = [Buffer.from(`${MAGIC}2`), Uint8Array.of(COST.logN, COST.r, COST.p), salt];
  return new Uint8Array(Buffer.concat([...head, body]));
}

/**
 * @throws FleetError invalid if the file is not a backup, its header is damaged, or its format is
 * too new
 * @throws FleetError unauthorized if the passphrase is wrong or the rest of the file is damaged
 */
export async function openBackup(
  file: Uint8Array,
  passphrase: string,
  keyring: Keyring = new Keyring(),
): Promise<Uint8Array> {
  const { cost, at } = headOf(file);
  const key = await keyring.keyOf(passphrase, file.subarray(at, at + SALT_BYTES), cost);
  let packed: Uint8Array;
  try {
    packed = open(key, file.subarray(at + SALT_BYTES), CONTEXT);
  } catch (cause) {
    throw new FleetError(
      "unauthorized",
      "the backup cannot be opened: the passphrase is wrong, or the file is damaged",
      { cause },
    );
  }
  return await decompress(packed);
}

/**
 * Reads a backup's header. Returns the scrypt cost and `at`, the offset of the salt.
 * @throws FleetError invalid
 */
function headOf(file: Uint8Array): { readonly cost: Cost; readonly at: number } {
  const magic = new TextDecoder("latin1").decode(file.subarray(0, MAGIC_BYTES));
  const format = magic.startsWith(MAGIC) ? magic.slice(MAGIC.length) : "";
  if (!/^\d$/.test(format) || file.length < MAGIC_BYTES + COST_BYTES + SALT_BYTES) {
    throw new FleetError("invalid", "this is not a fleet backup");
  }
  if (format === "1") return { cost: FIRST_COST, at: MAGIC_BYTES };
  if (format !== "2") {
    throw new FleetError(
      "invalid",
      `the backup's file has format ${format}, and this fleet reads 1 and 2: use a newer fleet`,
    );
  }
  const [logN = 0, r = 0, p = 0] = file.subarray(MAGIC_BYTES);
  const sane = logN > 0 && r > 0 && p > 0 && p <= MAX_PASSES &&
    128 * r * 2 ** logN <= MAX_MEMORY_BYTES;
  if (!sane) throw new FleetError("invalid", "the backup's header is damaged");
  return { cost: { logN, r, p }, at: MAGIC_BYTES + COST_BYTES };
}

async function deriveKey(
  passphrase: string,
  salt: Uint8Array,
  { logN, r, p }: Cost,
): Promise<Uint8Array> {
  return await new Promise((resolve, reject) =>
    scrypt(
      passphrase.normalize("NFKC"),
      salt,
      KEY_BYTES,
      { N: 2 ** logN, r, p, maxmem: 2 * MAX_MEMORY_BYTES },
      (error, key) => error ? reject(error) : resolve(new Uint8Array(key)),
    )
  );
}

async function compress(content: Uint8Array): Promise<Uint8Array> {
  return new Uint8Array(await promisify(gzip)(content));
}

async function decompress(packed: Uint8Array): Promise<Uint8Array> {
  return new Uint8Array(await promisify(gunzip)(packed, { maxOutputLength: MAX_CONTENT_BYTES }));
}
