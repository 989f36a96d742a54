/**
 * The nodes' key of a repository. Each run of restic opens it, so it should be fast. Its password
 * is derived from the person's, so guessing that one by means of this key must be slow.
 */
import { type Cost, derive, idOf, type Key, keyFile, LEAST_COST } from "./restic_format.ts";

export const NODES_USER = "fleet-nodes";

/** Each guess at the person's password pays this before it can be tried on the nodes' key. */
const PASSWORD_COST: Cost = { N: 2 ** 16, r: 8, p: 2 };

/** The password of the nodes' key, from the person's password. */
export async function nodesPassword(password: string, repositoryId: string): Promise<string> {
  const derived = await derive(password, `fleet nodes ${repositoryId}`, 32, PASSWORD_COST);
  return derived.toString("base64url");
}

/**
 * The part of the cost of the person's key that the derivation of the nodes' password has not paid
 * yet. With it, a guess takes at least as much work and memory on either key.
 */
export function remainingCost({ N, r, p }: Cost): Cost {
  const paidPerPass = Math.floor(PASSWORD_COST.N * PASSWORD_COST.r / (N * r));
  const passes = p - PASSWORD_COST.p * paidPerPass;
  return passes <= 0 ? LEAST_COST : { N, r, p: passes };
}

interface NewKey {
  readonly masterKey: Key;
  /** From {@link nodesPassword}. */
  readonly password: string;
  /** The short id of the key that the person's password opens. */
  readonly personsKeyId: string;
}

/** Adds the nodes' key to a repository in a folder. Returns its id once it is on the disk. */
export async function writeNodesKey(repository: string, key: NewKey): Promise<string> {
  const folder = `${repository}/keys`;
  const entries = await Array.fromAsync(Deno.readDir(folder));
  const personsKey = `${folder}/${
    entries.find(({ name }) => name.startsWith(key.personsKeyId))?.name
  }`;
  const cost = remainingCost(JSON.parse(await Deno.readTextFile(personsKey)));
  const remarks = { created: new Date(), username: NODES_USER, hostname: Deno.hostname() };
  const bytes = await keyFile(key.masterKey, key.password, cost, remarks);
  const id = idOf(bytes);
  // restic ignores a file whose name is no id, so it never meets half a key.
  const draft = `${folder}/${id}-tmp`;
  const mode = (await Deno.stat(personsKey)).mode! & 0o777;
  try {
    await Deno.writeFile(draft, bytes, { createNew: true, mode });
    await sync(draft);
    await Deno.rename(draft, `${folder}/${id}`);
  } finally {
    await Deno.remove(draft).catch(() => {});
  }
  // Some network file systems cannot sync a folder.
  await sync(folder).catch(() => {});
  return id;
}

async function sync(path: string): Promise<void> {
  using file = await Deno.open(path);
  await file.sync();
}
