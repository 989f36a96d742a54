import { FleetError } from "../../base/errors.ts";
import { open, seal } from "../crypto/sealing.ts";
import type { StateFiles } from "./data_directory.ts";
import { AFTER_DAMAGE } from "../../base/after_damage.ts";

/**
 * The files with the node's keys. When an unlock key is set, they are encrypted together in one
 * file, so that a single rename changes the unlock key for all of them.
 */
const SEALABLE = ["data.key", "node.key"] as const;
export const SEALED_FILE = "keys.sealed";
const FORMAT = "fleet-sealed-keys-1";
const CONTEXT = "the sealed keys";

type Keys = Readonly<Record<string, string>>;

/**
 * A {@link StateFiles} that encrypts the node's keys once an unlock key is set. After a restart,
 * the node is then locked until it gets the unlock key. A locked node cannot read its databases or
 * prove its identity.
 */
export class SealableFiles implements StateFiles {
  readonly #files: StateFiles;
  #unlockKey: Uint8Array | undefined;
  /** The decrypted contents of {@link SEALED_FILE}; undefined if the file is locked or missing. */
  #keys: Keys | undefined;

  constructor(files: StateFiles) {
    this.#files = files;
  }

  get locked(): boolean {
    return this.#keys === undefined && this.#files.read(SEALED_FILE) !== undefined;
  }

  /** @throws FleetError invalid for a wrong key or damaged contents, corrupt for another format */
  unlock(unlockKey: Uint8Array): void {
    const body = sealedBody(this.#files.read(SEALED_FILE) ?? "");
    let text: string;
    try {
      const bytes = open(unlockKey, Uint8Array.fromBase64(body), CONTEXT);
      text = new TextDecoder().decode(bytes);
    } catch (cause) {
      throw new FleetError("invalid", "swarm could not be unlocked: invalid key provided", {
        cause,
      });
    }
    this.#keys = JSON.parse(text) as Keys;
    this.#unlockKey = unlockKey;
    // A crash in `setUnlockKey` can leave the unencrypted files behind.
    for (const name of SEALABLE) this.#files.remove(name);
  }

  /**
   * Sets, changes or removes the unlock key. Does nothing and returns false if the files are locked
   * or the key is unchanged.
   */
  setUnlockKey(unlockKey: Uint8Array | undefined): boolean {
    if (this.locked || sameBytes(unlockKey, this.#unlockKey)) return false;
    const keys = this.#keys ?? this.#clear();
    if (unlockKey) {
      this.#seal(unlockKey, keys);
      for (const name of SEALABLE) this.#files.remove(name);
      this.#keys = keys;
    } else {
      for (const [name, text] of Object.entries(keys)) this.#files.write(name, text);
      this.#files.remove(SEALED_FILE);
      this.#keys = undefined;
    }
    this.#unlockKey = unlockKey;
    return true;
  }

  read(name: string): string | undefined {
    if (!isSealable(name)) return this.#files.read(name);
    if (this.locked) {
      throw new FleetError("unavailable", `${name} is sealed: unlock this manager first`);
    }
    return this.#keys ? this.#keys[name] : this.#files.read(name);
  }

  write(name: string, text: string): void {
    if (!this.#keys || !this.#unlockKey || !isSealable(name)) return this.#files.write(name, text);
    const keys = { ...this.#keys, [name]: text };
    this.#seal(this.#unlockKey, keys);
    this.#keys = keys;
  }

  remove(name: string): void {
    this.#files.remove(name);
    // A key file is removed only when the node leaves its cluster. The remaining keys then no
    // longer need encryption, so they are written back as plain files.
    if (!isSealable(name)) return;
    this.#files.remove(SEALED_FILE);
    const { [name]: _, ...rest } = this.#keys ?? {};
    for (const [other, text] of Object.entries(rest)) this.#files.write(other, text);
    this.#keys = undefined;
    this.#unlockKey = undefined;
  }

  #clear(): Keys {
    const keys: Record<string, string> = {};
    for (const name of SEALABLE) {
      const text = this.#files.read(name);
      if (text !== undefined) keys[name] = text;
    }
    return keys;
  }

  #seal(unlockKey: Uint8Array, keys: Keys): void {
    const bytes = new TextEncoder().encode(JSON.stringify(keys));
    this.#files.write(SEALED_FILE, `${FORMAT} ${seal(unlockKey, bytes, CONTEXT).toBase64()}\n`);
  }
}

/** @throws FleetError corrupt */
export function sealedBody(text: string): string {
  const [format, body] = text.trim().split(" ");
  if (format === FORMAT && body !== undefined) return body;
  throw new FleetError("corrupt", `${SEALED_FILE} is damaged; ${AFTER_DAMAGE}`);
}

function isSealable(name: string): boolean {
  return (SEALABLE as readonly string[]).includes(name);
}

function sameBytes(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return a.length === b.length && a.every((byte, i) => byte === b[i]);
}
