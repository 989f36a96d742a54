/** An app's sound data is saved, whatever has happened to one of its other parts. */
import assert from "node:assert/strict";
import { quickRepository } from "../../support/quick_repository.ts";
import { until } from "../../support/until.ts";
import { HOME } from "../support/home_server/folders.ts";
import { withHomeServer } from "../support/home_server/home_server.ts";
import { idleService } from "../support/home_server/images.ts";

const cwd = `${HOME}/notes`;
const PASSWORD = "a-long-password";
const app = idleService("db:/db", "./app.log:/app.log", "./media:/media", "./pool:/pool");
/** Without these rights, the pool's server cannot read a file of mode 000. */
const POOL = "setpriv --bounding-set -dac_override,-dac_read_search " +
  "bindfs -f -o attr_timeout=0,entry_timeout=0 ../pool pool";

Deno.test("one unsound part costs the rest no backup", (t) =>
  withHomeServer("home-partial", {}, async (server) => {
    await server.form();
    const h1 = server.host("h1");
    const sh = (script: string) => h1.sh(`exec 2>&1\n${script}`, { cwd });
    const refusal = async (script: string) => {
      const { code, stdout, stderr } = await h1.try(script, { cwd });
      assert.notEqual(code, 0, `${script} has succeeded`);
      console.log(`$ ${script}\n${stdout}${stderr}`);
      return stdout + stderr;
    };
    const inApp = (script: string) => sh(`fleet exec app sh -c '${script}' </dev/null`);
    const ids = async () => (await sh("fleet stack backups -q notes")).trim().split("\n");
    const doctor = () => sh("fleet doctor || true");
    const repository = `${h1.labHost.layout.folder}/repository`;
    const access = `--password-file ${HOME}/password ${repository}`;
    await quickRepository(repository, PASSWORD);
    await h1.writeProject(cwd, { services: { app }, volumes: { db: {} } });
    await sh(`mkdir -p media/disk pool ../disk ../pool; echo film >../disk/film; echo a >../pool/a
      mount --bind ../disk media/disk; echo first >app.log; echo ${PASSWORD} >../password
      setsid -f sh -c 'echo $$ >../pool.pid; exec ${POOL}' >../pool.log 2>&1`);
    await until("the pool is mounted", async () => await sh("ls pool") === "a\n");
    await sh(`fleet up; fleet volume repository ${access}`);
    await inApp("echo 1 >/db/rows");
    await sh("fleet stack backup --keep-last 1 notes; fleet stack backup notes");
    const [whole] = await ids();

    await t.step("a log file that the host has rotated", async () => {
      await sh("mv app.log app.log.1; echo rotated >app.log; touch -d '1 minute ago' app.log");
      await inApp("echo more >>/app.log; echo 2 >/db/rows");
      for (const _ of ["first", "second"]) {
        assert.match(
          await refusal("fleet stack backup notes"),
          /Backed up notes[^]*notes_db[^]*lacks \S+app.log: .* is no longer/,
        );
      }
      assert.deepEqual((await ids()).slice(1), [whole]);
      assert.match(await sh("fleet stack backups notes"), /not whole: lacks \S+app.log/);
      assert.match(await doctor(), /the last backup lacks \S+app.log/);
      assert.match(await refusal("fleet volume backup notes_db"), /Backed up[^]*lacks \//);
    });

    await t.step("its restore needs its id, and leaves the missing part alone", async () => {
      await inApp("echo 3 >/db/rows");
      assert.match(await refusal("fleet stack restore --yes notes"), RegExp(`--backup ${whole}`));
      await sh(`fleet stack restore --yes --backup ${(await ids())[0]} notes`);
      assert.equal(await inApp("cat /db/rows /app.log"), "2\nrotated\n");
      await sh("fleet stack backup notes");
      assert.match(await doctor(), /up to date[^]*backups of stacks are up to date/);
      assert.equal((await ids()).length, 1);
    });

    await t.step("a file that cannot be read", async () => {
      await sh("echo b >../pool/b; chmod 000 ../pool/b");
      assert.match(
        await refusal("fleet stack backup notes"),
        /Backed up notes[^]*lacks \S+pool: these files could not be read: \S+pool.b/,
      );
      await sh("rm ../pool/b");
    });

    await t.step("a mount that hangs", async () => {
      await sh("kill -STOP $(cat ../pool.pid)");
      const said = await refusal("fleet stack backup notes")
        .finally(() => sh("kill -CONT $(cat ../pool.pid)"));
      assert.match(said, /Backed up notes[^]*lacks \S+pool: .* does not answer/);
    });

    await t.step("a disk inside a folder that is not mounted, and then a recovery", async () => {
      await inApp("echo 4 >/db/rows");
      await sh("umount media/disk");
      assert.match(
        await refusal("fleet stack backup notes"),
        /Backed up notes[^]*lacks \S+media: .*media.disk is not mounted/,
      );
      await sh("fleet leave --force; docker ps -aq | xargs -r docker rm -f");
      await sh("docker volume rm notes_db; rm -r media");
      const said = await sh(`fleet restore --yes ${access}`);
      console.log(said);
      assert.match(said, /is not whole: it lacks \S+media/);
      const read = "fleet exec app cat /db/rows /media/disk/film </dev/null";
      const isBack = async () => (await h1.try(read, { cwd })).stdout === "4\nfilm\n";
      await until("each part is back from its newest backup", isBack, 120_000, 1_000);
    });
  }));
