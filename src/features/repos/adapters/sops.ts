import { createHash } from "node:crypto";
import { FleetError, withCause } from "@/src/base/errors.ts";
import { dataKey, decrypted, type Plain } from "./sops/cipher.ts";
import { sealedIni, sealedVariables } from "./sops/flat_files.ts";
import {
  damagedAt,
  edited,
  ENCRYPTED,
  type Leaf,
  RESTORE,
  type SealedFile,
} from "./sops/sealed_file.ts";
import { sealedTree } from "./sops/tree_files.ts";

/**
 * Returns a file's content, decrypted if it was encrypted with sops and age. Supports YAML, JSON,
 * INI, env files, and files that sops encrypted as a whole. The file's MAC is verified.
 * @throws FleetError invalid when the file cannot be decrypted, or was changed without sops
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
      `${name} is encrypted with sops: run fleet repo update with --age-key-file`,
    );
  }
  try {
    const file = sealedFile(text);
    const values = verifiedValues(text, file, await dataKey(file.keys, ageKey));
    if (isWhole(name, text, file)) {
      const only = file.leaves[0]!;
      return values.get(only)?.bytes ?? new TextEncoder().encode(only.text);
    }
    const edits = [...values].map(([{ from, to }, plain]) => (
      { from, to, text: file.written(plain.text, plain.type) }
    ));
    return new TextEncoder().encode(edited(text, [...file.cuts, ...edits]));
  } catch (cause) {
    // The messages of libraries can quote the file.
    const reason = cause instanceof FleetError ? cause.message : `it is damaged: ${RESTORE}`;
    throw new FleetError("invalid", withCause(`${name} cannot be decrypted`, reason), { cause });
  }
}

function sealedFile(text: string): SealedFile {
  if (/^sops_version=/m.test(text)) return sealedVariables(text);
  return /^\[sops\]$/m.test(text) ? sealedIni(text) : sealedTree(text);
}

/** sops stores a file of an unknown format as a JSON object with the single value `data`. */
function isWhole(name: string, text: string, { leaves }: SealedFile): boolean {
  return !/\.(json|ya?ml)$/i.test(name) && text.trimStart().startsWith("{") &&
    leaves.length === 1 && leaves[0]!.path === "data:";
}

/**
 * Decrypts the encrypted values, and verifies the MAC: the SHA-512 of all values in their order,
 * encrypted for the time of the last change.
 * @throws FleetError invalid
 */
function verifiedValues(
  text: string,
  { leaves, metadata }: SealedFile,
  key: Uint8Array,
): Map<Leaf, Plain> {
  const values = new Map<Leaf, Plain>();
  const hash = createHash("sha512");
  const onlyEncrypted = metadata.get("mac_only_encrypted") === "true";
  // Such a MAC has a prefix, so that the setting cannot be switched on afterwards.
  if (onlyEncrypted) hash.update(createHash("sha256").update("sops").digest());
  for (const leaf of leaves) {
    if (leaf.text.startsWith(ENCRYPTED)) {
      const plain = decrypted(key, leaf.text, leaf.path);
      if (!plain) throw damagedAt(text, leaf.from);
      values.set(leaf, plain);
      hash.update(plain.type === "bool" ? /^t/i.test(plain.text) ? "True" : "False" : plain.bytes);
    } else if (!onlyEncrypted) hash.update(leaf.text);
  }
  const mac = decrypted(key, metadata.get("mac") ?? "", metadata.get("lastmodified") ?? "");
  if (mac?.text === hash.digest("hex").toUpperCase()) return values;
  throw new FleetError("invalid", `its values do not match its MAC: ${RESTORE}`);
}
