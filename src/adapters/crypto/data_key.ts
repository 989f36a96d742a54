import { Buffer } from "node:buffer";
import { randomBytes } from "node:crypto";
import { FleetError } from "../../base/errors.ts";
import { KEY_BYTES, open, seal } from "./sealing.ts";
import { AFTER_DAMAGE } from "../../base/after_damage.ts";

/**
 * The data key encrypts a node's databases. It is stored as text: one of these prefixes, then the
 * key in base64. The prefix says whether the unlock key is needed to read the data key.
 */
const CLEAR = "fleet-data-key-1";
const SEALED = "fleet-sealed-data-key-1";
const CONTEXT = "the data key";

export function newDataKey(): Uint8Array {
  return new Uint8Array(randomBytes(KEY_BYTES));
}

/** The data key as text, encrypted if there is an unlock key. */
export function formatDataKey(dataKey: Uint8Array, unlockKey?: Uint8Array): string {
  const bytes = unlockKey ? seal(unlockKey, dataKey, CONTEXT) : dataKey;
  return `${unlockKey ? SEALED : CLEAR} ${Buffer.from(bytes).toString("base64")}\n`;
}

/**
 * @throws FleetError unavailable (encrypted, and no unlock key was given), unauthorized (wrong
 * unlock key), corrupt (not a data key)
 */
export function parseDataKey(text: string, unlockKey?: Uint8Array): Uint8Array {
  const match = /^(\S+) ([A-Za-z0-9+/]+={0,2})\s*$/.exec(text);
  const bytes = new Uint8Array(Buffer.from(match?.[2] ?? "", "base64"));
  if (match?.[1] === CLEAR && bytes.length === KEY_BYTES) return bytes;
  if (match?.[1] !== SEALED) {
    throw new FleetError(
      "corrupt",
      `the data key is damaged (data.key); ${AFTER_DAMAGE}`,
    );
  }
  if (!unlockKey) {
    throw new FleetError("unavailable", "this manager is locked: run fleet unlock");
  }
  try {
    return open(unlockKey, bytes, CONTEXT);
  } catch {
    throw new FleetError(
      "unauthorized",
      "the unlock key is wrong; fleet unlock-key on another manager shows the current one",
    );
  }
}
