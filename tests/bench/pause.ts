import { must } from "@/src/adapters/lab_hosts/process.ts";
import { messageOf } from "@/src/base/errors.ts";
import { silentLogger } from "@/src/base/log.ts";
import { NodeVolumes } from "@/src/features/volumes/node_volumes/node_volumes.adapters.ts";
import { OneContainer, withBackups } from "../support/backup_node.ts";
import { withFolder } from "../support/changing_trees.ts";
import { printTable, timed } from "./figures.ts";
import { PatchPair } from "../support/patch_pair.ts";
import { startInnerHelper } from "../support/inner_helper.ts";
import { LocalCopy } from "@/src/features/volumes/patch/adapters/agent/local_copy.ts";

const FILES = Number(Deno.env.get("FILES") ?? 150_000);
/** Names some of the rows, such as `backup,move`. */
const ONLY = Deno.env.get("ONLY")?.split(",");
/** With more files, a freeze without the watch only runs into its limit. */
const MAX_COMPARED = 300_000;
const ALBUMS = Math.ceil(FILES / 200);
const { signal } = new AbortController();

const FILL = `
import os, sqlite3
for album in range(${ALBUMS}):
    os.makedirs(f"library/{album % 100}/{album}")
    for n in range(200): open(f"library/{album % 100}/{album}/{n}.jpg", "w").write(f"{album} {n}")
sqlite3.connect("db/app.db").executescript("""pragma journal_mode=wal; create table rows (data);
  with recursive n(i) as (select 1 union all select i + 1 from n limit 50000)
  insert into rows select randomblob(1000) from n""")`;

/** Commits up to 200 times a second, and uploads a photo to a random album every 5 s. */
const APP = `
import itertools, os, random, sqlite3, time
db = sqlite3.connect("db/app.db", isolation_level=None)
db.execute("pragma synchronous=normal")
for n in itertools.count():
    db.execute("update rows set data = randomblob(1000) where rowid = ?", [random.randrange(50000)])
    if n % 1000 == 0:
        open("library/upload", "wb").write(os.urandom(500000))
        album = random.randrange(${ALBUMS})
        os.rename("library/upload", f"library/{album % 100}/{album}/new-{n}.jpg")
    time.sleep(0.005)`;

/** Runs the live passes, and returns the last pass. */
type Work = () => Promise<() => Promise<unknown>>;

/**
 * Measures the pause of a photo library beside a busy database, with a node's own code and a fake
 * engine. For the comparison, a new mount in the library ends the watch before the last pass.
 */
export function run(): Promise<void> {
  return withBackups(({ engine, volumes, backups, backup: one }) =>
    withFolder(async (root, sh) => {
      const cwd = `${root}/disk`;
      await sh(`truncate -s ${2e9 + FILES * 12_000} image; mkfs.ext4 -q -N ${3 * FILES} image
        mkdir disk; mount -o loop image disk; mkdir -p disk/db disk/library/empty`);
      await new Deno.Command("python3", { args: ["-c", FILL], cwd }).spawn().status;
      const others = [`${cwd}/library`, `${cwd}/db`];
      const [backup, names] = [{ ...one, others }, [one.name, ...others]];
      await using app = new Deno.Command("python3", { args: ["-c", APP], cwd }).spawn();
      let [beganMs, pauseMs] = [0, 0];
      const pause = () => (app.kill("SIGSTOP"), beganMs = performance.now());
      const resume = () => (app.kill("SIGCONT"), pauseMs = performance.now() - beganMs);
      const request = engine.request.bind(engine);
      engine.request = (method, path, call) => {
        if (path.endsWith("/pause")) pause();
        if (path.endsWith("/unpause")) resume();
        return request(method, path, call);
      };
      const stopped = (act: () => Promise<unknown>) => () => {
        engine.running = false;
        pause();
        return act().finally(() => (resume(), engine.running = true));
      };
      const to = `${cwd}/target`;
      const target = new NodeVolumes(new OneContainer(to), to, silentLogger, startInnerHelper);
      const pair = new PatchPair({ source: "", target: to, nodes: { source: volumes, target } });
      const parts = others.map((from, i) => ({ from, to: `${to}/${i}` }));
      await using checkpoint = new LocalCopy(startInnerHelper, root, parts);
      const pass = async (isLive: boolean) => {
        await checkpoint.pass({ isLive, signal });
        await must(["sync", "-f", to]);
      };
      const works: Record<string, Work> = {
        backup: () =>
          backups.readAhead(backup, signal).then((parent) => () =>
            backups.save(backup, "freeze", parent, signal)
          ),
        checkpoint: () => pass(true).then(() => pass(true)).then(() => stopped(() => pass(false))),
        copy: () => Promise.resolve(() => pair.copy(names)),
        move: () => pair.patch(names, "use").then(() => stopped(() => pair.patch(names, "unused"))),
      };
      const seconds = (ms: number) => `${(ms / 1000).toFixed(1)} s`;
      const rows = [[`${FILES} files`, "pause", "whole first run", "pause without the watch"]];
      for (const [name, work] of Object.entries(works)) {
        if (ONLY && !ONLY.includes(name)) continue;
        await sh(`rm -rf ${to}; mkdir ${to}`);
        const allMs = await timed(async () => void await (await work())());
        const row = [name, seconds(pauseMs), seconds(allMs)];
        console.log(...row, /VmHWM.*/.exec(Deno.readTextFileSync("/proc/self/status"))![0]);
        if (FILES > MAX_COMPARED) {
          rows.push([...row, ""]);
          continue;
        }
        const last = await work();
        await sh("mount --bind disk/library/empty disk/library/empty");
        rows.push([
          ...row,
          await last().then(() => seconds(pauseMs), (error) => `fails: ${messageOf(error)}`),
        ]);
        await sh("umount disk/library/empty");
      }
      await pair[Symbol.asyncDispose]();
      printTable(rows);
    })
  );
}
