import { Buffer } from "node:buffer";
import { createDecipheriv } from "node:crypto";
import { armor, Decrypter } from "age-encryption";
import { isMap, isScalar, isSeq, parseDocument } from "yaml";
import type { Node, YAMLMap } from "yaml";
import { FleetError, messageOf } from "../../base/errors.ts";

const VALUE = /^ENC\[AES256_GCM,data:(.*),iv:(.+),tag:(.+),type:(\w+)\]$/s;
const ENCRYPTED = "ENC[AES256_GCM,";
const DOTENV_KEY = /^sops_age__list_\d+__map_enc=(.*)$/gm;

/** A decrypted value. {@link Decrypt} returns undefined for a value that is not encrypted. */
interface Plain {
  readonly bytes: Uint8Array;
  /** The value's type as sops names it: str, bytes, int, float, bool … */
  readonly type: string;
}
type Decrypt = (text: string, path: string) => Plain | undefined;

/**
 * Returns a file's content, decrypted if it was encrypted with sops and age. Supports YAML, JSON,
 * env files, and files that sops encrypted as a whole. Each encrypted value is authenticated. The
 * checksum over all values is not verified, so anyone who can edit the file can replace an
 * encrypted value with a plain one.
 * @throws FleetError invalid when the file cannot be decrypted
 */
export async function withoutSops(
  name: string,
  bytes: Uint8Array,
  ageKey: string | undefined,
): Promise<Uint8Array> {
  const text = new TextDecoder().decode(bytes).replaceAll("\r\n", "\n");
  if (!text.includes(ENCRYPTED) || !/\bsops/.test(text)) return bytes;
  if (ageKey === undefined) {
    throw new FleetError(
      "invalid",
      `${name} is encrypted with sops: add the repo with --age-key-file`,
    );
  }
  try {
    const isDotenv = /^sops_version=/m.test(text);
    const sealed = isDotenv
      ? [...text.matchAll(DOTENV_KEY)].map(([, value]) => value!.replaceAll("\\n", "\n"))
      : sealedKeys(text);
    const decrypt = await decrypter(sealed, ageKey);
    if (isDotenv) return new TextEncoder().encode(ofVariables(text, decrypt));
    return ofTree(text, decrypt, !/\.(json|ya?ml)$/i.test(name));
  } catch (error) {
    throw new FleetError("invalid", `${name} cannot be decrypted: ${messageOf(error)}`);
  }
}

/**
 * Returns the encrypted copies of the file's data key. There is one copy for each age recipient.
 */
function sealedKeys(text: string): string[] {
  const { sops } = parseDocument(text).toJS() as { sops?: { age?: { enc?: string }[] | null } };
  return (sops?.age ?? []).flatMap(({ enc }) => enc ?? []);
}

async function decrypter(sealed: readonly string[], ageKey: string): Promise<Decrypt> {
  if (sealed.length === 0) throw new Error("it is not encrypted for age");
  const age = new Decrypter();
  for (const line of ageKey.split("\n")) {
    if (line.startsWith("AGE-SECRET-KEY-")) age.addIdentity(line.trim());
  }
  let raw: Uint8Array | undefined;
  for (const one of sealed) {
    raw ??= await age.decrypt(armor.decode(one), "uint8array").catch(() => undefined);
  }
  if (!raw) throw new Error("its key is for others");
  const key = raw;
  return (text, path) => {
    const [, data = "", iv = "", tag = "", type] = VALUE.exec(text) ?? [];
    if (type === undefined) return undefined;
    // Use Node's API, because Deno's WebCrypto does not accept the long nonces of sops.
    const cipher = createDecipheriv("aes-256-gcm", key, Uint8Array.fromBase64(iv));
    cipher.setAAD(new TextEncoder().encode(path));
    cipher.setAuthTag(Uint8Array.fromBase64(tag));
    const parts = [cipher.update(data, "base64"), cipher.final()];
    return { bytes: new Uint8Array(Buffer.concat(parts)), type };
  };
}

const textOf = ({ bytes }: Plain): string => new TextDecoder().decode(bytes);

/** Replaces the characters of the file from `from` up to `to` with `text`. */
interface Edit {
  readonly from: number;
  readonly to: number;
  readonly text: string;
}

/**
 * Decrypts the values in place, preserving the rest of the file. When sops encrypts a whole file,
 * it writes a JSON object with the single value `data`. That form is recognised only if
 * `mayBeWhole` is true, that is, if the file name indicates neither YAML nor JSON.
 */
function ofTree(text: string, decrypt: Decrypt, mayBeWhole: boolean): Uint8Array {
  const { contents: root, errors } = parseDocument(text);
  if (!isMap(root)) throw new Error("it has no values");
  if (errors.length > 0) throw new Error("it is not one document of YAML or JSON");
  const at = root.items.findIndex(({ key }) => isScalar(key) && key.value === "sops");
  const own = root.items.filter((_, i) => i !== at);
  const only = own.length === 1 ? root.get("data") : undefined;
  if (mayBeWhole && typeof only === "string" && text.trimStart().startsWith("{")) {
    return decrypt(only, "data:")?.bytes ?? new TextEncoder().encode(only);
  }
  const edits = [metadataCut(root, at, text)];
  for (const { key, value } of own) editNode(value, `${nameOf(key)}:`, decrypt, edits);
  let [plain, end] = ["", 0];
  for (const { from, to, text: part } of edits.sort((one, other) => one.from - other.from)) {
    plain += text.slice(end, from) + part;
    end = to;
  }
  return new TextEncoder().encode(plain + text.slice(end));
}

/**
 * Returns the edit that removes the sops metadata, including the comma that separates it from the
 * other entries.
 */
function metadataCut({ items, flow }: YAMLMap, at: number, text: string): Edit {
  const startOf = (i: number) => (items[i]?.key as Node | undefined)?.range?.[0];
  const endOf = (i: number) => (items[i]?.value as Node | undefined)?.range?.[1];
  const [from, next] = [startOf(at) ?? text.length, startOf(at + 1)];
  if (next !== undefined) return { from, to: next, text: "" };
  return flow
    ? { from: endOf(at - 1) ?? from, to: endOf(at) ?? from, text: "" }
    : { from, to: text.length, text: "" };
}

const nameOf = (key: unknown): string => isScalar(key) ? String(key.value) : String(key);

/**
 * Decrypts the values in `node` and its descendants, and appends an edit for each value to `edits`.
 * sops authenticates each value together with its `path` in the document. The items of a list all
 * use the path of the list itself.
 */
function editNode(node: unknown, path: string, decrypt: Decrypt, edits: Edit[]): void {
  if (isMap(node)) {
    for (const { key, value } of node.items) {
      editNode(value, `${path}${nameOf(key)}:`, decrypt, edits);
    }
  } else if (isSeq(node)) {
    for (const item of node.items) editNode(item, path, decrypt, edits);
  } else if (isScalar(node) && typeof node.value === "string" && node.range) {
    const plain = decrypt(node.value, path);
    if (!plain) return;
    const [from, to] = node.range;
    const isText = plain.type === "str" || plain.type === "bytes";
    // sops stores booleans as `True` and `False`.
    const text = plain.type === "bool" ? textOf(plain).toLowerCase() : textOf(plain);
    edits.push({ from, to, text: isText ? JSON.stringify(text) : text });
  }
}

function ofVariables(text: string, decrypt: Decrypt): string {
  const lines: string[] = [];
  for (const line of text.split("\n")) {
    if (line.startsWith("sops_")) continue;
    const [, name, value = ""] = /^([^#=][^=]*)=(.*)$/.exec(line) ?? [];
    if (name === undefined) {
      if (!line.startsWith(`#${ENCRYPTED}`)) lines.push(line);
      continue;
    }
    const plain = decrypt(value, `${name}:`);
    lines.push(`${name}=${plain ? textOf(plain).replaceAll("\n", "\\n") : value}`);
  }
  return lines.join("\n");
}
