/**
 * Encrypts and decrypts the record of a stack's backup, which has the stack's services and secrets.
 * The managers seal it with the person's password, so a node can store it, but neither read nor
 * forge it.
 */
import { Buffer } from "node:buffer";
import { openBackup, repositoryKeyring, sealBackup } from "@/src/adapters/crypto/backup_file.ts";
import type { RecordSeal } from "../../records/model/stack_backup.ts";

/** A line break follows each 1,000 characters, because nodes read a record by short lines. */
const LINE = /.{1000}/g;

/** A record has the format of a cluster's backup, in Base64. */
export const recordSeal: RecordSeal = {
  async seal(text, password) {
    const sealed = await sealBackup(new TextEncoder().encode(text), password, repositoryKeyring);
    return Buffer.from(sealed).toString("base64").replace(LINE, "$&\n");
  },
  async open(sealed, password) {
    return new TextDecoder().decode(
      await openBackup(Buffer.from(sealed, "base64"), password, repositoryKeyring),
    );
  },
};
