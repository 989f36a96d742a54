import { Buffer } from "node:buffer";
import { createDecipheriv } from "node:crypto";
import { armor, Decrypter } from "age-encryption";
import { FleetError } from "@/src/base/errors.ts";

const VALUE = /^ENC\[AES256_GCM,data:([^,]*),iv:([^,]+),tag:([^,]+),type:(\w+)\]$/;
const TAG_BYTES = 16;
/** The values of each type. sops does not authenticate the type, so the value must fit it. */
const TYPES = new Map([
  ["str", /^/],
  ["bytes", /^/],
  ["int", /^-?\d+$/],
  ["float", /^(-?\d+(\.\d+)?|[-+]Inf|NaN)$/],
  ["bool", /^(true|false)$/i],
  ["time", /^\d{4}-[\dTZ:.+-]+$/],
]);

export interface Plain {
  readonly bytes: Uint8Array;
  readonly text: string;
  readonly type: string;
}

/** Decrypts a file's data key, given its copies for all recipients. @throws FleetError invalid */
export async function dataKey(sealed: readonly string[], ageKey: string): Promise<Uint8Array> {
  if (sealed.length === 0) {
    throw new FleetError("invalid", "no single age key opens it: encrypt it with sops --age");
  }
  const age = new Decrypter();
  try {
    for (const [identity] of ageKey.matchAll(/^AGE-SECRET-KEY-\S*/gm)) age.addIdentity(identity);
  } catch {
    // The library's message quotes the key.
    throw new FleetError(
      "invalid",
      "the age key is damaged: replace it with fleet repo update --age-key-file",
    );
  }
  for (const one of sealed) {
    try {
      return await age.decrypt(armor.decode(one), "uint8array");
    } catch {
      // This copy is for another recipient.
    }
  }
  throw new FleetError("invalid", "its key is for others: encrypt it for the repo's age key");
}

/** Decrypts a value. Returns undefined unless it was encrypted with this key for this `path`. */
export function decrypted(key: Uint8Array, sealed: string, path: string): Plain | undefined {
  const [, data = "", iv = "", tag = "", type] = VALUE.exec(sealed) ?? [];
  if (type === undefined) return undefined;
  try {
    // Use Node's API, because Deno's WebCrypto does not accept the long nonces of sops.
    const cipher = createDecipheriv("aes-256-gcm", key, Uint8Array.fromBase64(iv), {
      authTagLength: TAG_BYTES,
    });
    cipher.setAAD(new TextEncoder().encode(path));
    cipher.setAuthTag(Uint8Array.fromBase64(tag));
    const bytes = new Uint8Array(Buffer.concat([cipher.update(data, "base64"), cipher.final()]));
    const text = new TextDecoder().decode(bytes);
    return TYPES.get(type)?.test(text) ? { bytes, text, type } : undefined;
  } catch {
    return undefined;
  }
}
