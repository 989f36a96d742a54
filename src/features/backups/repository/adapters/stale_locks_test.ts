import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { emptyRepository } from "@/tests/support/backup_node.ts";
import { needing } from "@/tests/support/needs.ts";
import { until } from "@/tests/support/until.ts";
import { isFullId } from "../model/restic_ids.ts";
import { endOrphans, noteRun } from "./own_runs.ts";
import { Restic } from "./restic.ts";
import { idOf, type Key, seal } from "./restic_format.ts";

const { test } = needing("restic");
const { signal } = new AbortController();
/** Linux gives no process this id. */
const NO_PROCESS = 4_194_305;

interface Holder {
  readonly hostname: string;
  readonly ageMinutes: number;
  readonly pid?: number;
  readonly exclusive?: boolean;
}

async function repository() {
  const folder = await Deno.makeTempDir();
  const access = await emptyRepository(`${folder}/repository`);
  await Deno.mkdir(`${access.url}/locks`, { recursive: true });
  const restic = new Restic(access, `${folder}/cache`);
  const key = await restic.json<Key>(["cat", "masterkey", "--no-lock"], { signal });
  return {
    folder,
    restic,
    locks: () =>
      [...Deno.readDirSync(`${access.url}/locks`)].map(({ name }) => name).filter(isFullId),
    async addLock({ ageMinutes, ...holder }: Holder): Promise<string> {
      const time = new Date(Date.now() - ageMinutes * 60_000).toISOString();
      const lock = { time, pid: NO_PROCESS, username: "root", ...holder };
      const sealed = await seal(key, Buffer.from(JSON.stringify(lock)));
      await Deno.writeFile(`${access.url}/locks/${idOf(sealed)}`, sealed);
      return idOf(sealed);
    },
    [Symbol.asyncDispose]: () => Deno.remove(folder, { recursive: true }),
  };
}

test("another machine's lock stays for as long as its restic works without renewing it", async () => {
  await using it = await repository();
  const working = await it.addLock({ hostname: "other", ageMinutes: 23, exclusive: true });
  await it.addLock({ hostname: "lost", ageMinutes: 31 });
  await assert.rejects(it.restic.command(["prune"], { signal }), /another run uses the repository/);
  assert.deepEqual(it.locks(), [working]);
});

test("the lock of another machine with the same host name stays", async () => {
  await using it = await repository();
  const hostname = Deno.hostname();
  const twin = await it.addLock({ hostname, ageMinutes: 1 });
  await it.addLock({ hostname: "lost", ageMinutes: 31 });
  await assert.rejects(it.restic.command(["prune"], { signal }), {
    message: /another run uses the repository/,
  });
  assert.ok(it.locks().includes(twin));
});

test("this node's lock stays while its run lives, and goes as soon as that was killed", async () => {
  await using it = await repository();
  const gate = `${it.folder}/gate`;
  await new Deno.Command("mkfifo", { args: [gate] }).output();
  const run = it.restic.command(["backup", "--exclude-file", gate, it.folder], { signal });
  const hasFailed = assert.rejects(run);
  await until("the run has its lock", () => it.locks().length === 1);
  await it.restic.clearLocks(signal);
  assert.equal(it.locks().length, 1);

  endOrphans(it.restic.cache);
  await hasFailed;
  await it.restic.command(["prune"], { signal });
  assert.deepEqual(it.locks(), []);
});

test("after a reboot, this node's lock goes although another program has its process id", async () => {
  await using it = await repository();
  const stranger = new Deno.Command("cat", { stdin: "piped" }).spawn();
  const { pid } = stranger;
  await noteRun(it.restic.cache, pid);
  await it.addLock({ hostname: Deno.hostname(), pid, ageMinutes: 0, exclusive: true });
  await it.restic.command(["cat", "config"], { signal });
  assert.deepEqual(it.locks(), []);
  await stranger.stdin.close();
  assert.equal((await stranger.status).signal, null);
});
