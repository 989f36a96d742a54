/** An empty restic repository that opens at once. With restic's own keys, each run takes half a second. */
import { randomBytes } from "node:crypto";
import { nodesPassword } from "@/src/features/backups/repository/adapters/nodes_key.ts";
import { createRepository } from "@/src/features/backups/save/adapters/scratch_repository.ts";

const random = (bytes: number) => randomBytes(bytes).toString("base64");

/** `forNodes` adds the key that a cluster derives from the password. `isOld` is for restic before 0.14. */
export async function quickRepository(
  folder: string,
  password: string,
  { forNodes = true, more = [] as string[], isOld = false } = {},
) {
  const id = randomBytes(32).toString("hex");
  const key = { encrypt: random(32), mac: { k: random(16), r: random(16) } };
  const passwords = [password, ...more, ...forNodes ? [await nodesPassword(password, id)] : []];
  await Deno.mkdir(folder, { recursive: true });
  await createRepository(folder, {
    ...{ key, passwords },
    config: { version: isOld ? 1 : 2, id, chunker_polynomial: "3da3358b4dc173" },
  });
}
