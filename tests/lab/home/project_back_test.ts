/** Backups and restores use the right folder and disk, and bring a lost project's folder back. */
import assert from "node:assert/strict";
import { quickRepository } from "../../support/quick_repository.ts";
import { until } from "../../support/until.ts";
import { DATA, HOME } from "../support/home_server/folders.ts";
import { withHomeServer } from "../support/home_server/home_server.ts";
import { idleService } from "../support/home_server/images.ts";

const cwd = `${HOME}/notes`;
const rows = `${DATA}/notes`;
const PASSWORD = "a-long-password";
/** Too large for a copy, empty at the deployment, and written as an absolute path. */
const MOUNTS = ["./large:/large:ro", "./later:/later:ro", `${cwd}/page:/page:ro`];
const app = {
  ...idleService(`${rows}:/data`, "./conf:/conf:ro", `${HOME}/tls.key:/tls.key:ro`, ...MOUNTS),
  ...{ environment: { WORD: "$WORD" }, secrets: ["key"], user: "1234" },
};
/** A service without data, which reads a private secret as root. */
const web = { ...idleService("./conf:/conf:ro"), secrets: ["token"] };
const secrets = { key: { file: "key" }, token: { file: "token" } };

Deno.test("a project comes back, and its data is read and written in the right place", (t) =>
  withHomeServer("home-back", { parts: ["data disk"] }, async (server) => {
    await server.form();
    const h1 = server.host("h1");
    const sh = (script: string) => h1.sh(`exec 2>&1\n${script}`, { cwd });
    const refusal = async (script: string) => {
      const { code, stdout, stderr } = await h1.try(script, { cwd });
      assert.notEqual(code, 0, `${script} was not refused`);
      return stdout + stderr;
    };
    const READ =
      "fleet exec app sh -c 'cat /data/rows /conf/site /run/secrets/key; echo $WORD' </dev/null";
    const isWhole = async () => (await h1.try(READ, { cwd })).stdout === "row\nsite\nhush\nfirst\n";
    const checkProject = async () => {
      await until("the app has all its files", isWhole, 120_000, 1000);
      assert.equal(await sh("stat -c %a .env key"), "640\n644\n");
      assert.equal(await sh("cat .env"), "WORD=first # mine\n");
      assert.match(await sh("fleet up"), / notes(_app)? is unchanged/);
      await sh("fleet restart app");
      assert(await isWhole());
    };
    const repository = `${h1.labHost.layout.folder}/repository`;
    const access = `--password-file ${HOME}/password ${repository}`;
    await quickRepository(repository, PASSWORD);
    await h1.writeProject(cwd, { services: { app, web }, secrets });
    const said = await sh(`mkdir conf ${rows}; echo row >${rows}/rows; echo site >conf/site
      echo hush >key; echo 'WORD=first # mine' >.env; chmod 640 .env; chmod 644 key
      mkdir large later; head -c 5M /dev/urandom >large/film; echo page >page
      echo old >conf/dropped; echo token >token; chmod 600 token
      echo x >${HOME}/tls.key; echo ${PASSWORD} >${HOME}/password
      fleet up; fleet volume repository ${access}; fleet stack backup notes`);
    assert.match(said, /Not in the backup: \S+tls.key \(mounted read-only\)/);
    assert.doesNotMatch(said, /Not in the backup:.*(large|later|page|the edits)/);

    const FILES = `fleet exec app sh -c 'md5sum /conf/* /large/* /later/* /page' </dev/null
      fleet exec web sh -c 'md5sum /conf/* /run/secrets/token' </dev/null`;
    /** Edits the mounted files, and returns a wait until the containers see exactly these edits. */
    const edit = async (word: string) => {
      await sh(`for file in conf/more large/film later/new page token; do echo ${word} >>$file; done
        rm -f conf/dropped`);
      const edited = await h1.sh(FILES, { cwd });
      const areBack = async () => (await h1.try(FILES, { cwd })).stdout === edited;
      return () => until(`the containers see the ${word} edits`, areBack, 120_000, 1000);
    };

    await t.step(
      "a restore brings the edits of its backup, and sets newer ones aside",
      async () => {
        const untilEditsAreBack = await edit("first");
        assert.doesNotMatch(await sh("fleet stack backup notes"), /the edits/);
        await sh("echo newer >>conf/more; echo newer >>token; fleet stack restore --yes notes");
        await untilEditsAreBack();
        const [aside] = /\S+\/conf@\S+/.exec(await sh("fleet volume ls")) ??
          assert.fail("not aside");
        assert.match(await sh(`fleet volume restore --yes ${aside}; cat conf/more`), /newer\n$/);
        await h1.sh(`rm -r ${cwd}; fleet stack restore --yes notes`);
        await untilEditsAreBack();
        await sh("fleet up");
      },
    );

    await t.step(
      "neither a backup nor a checkpoint takes a folder that the app does not have",
      async () => {
        await sh(`mkdir ${rows}/db; touch ${rows}/db/new; mount -t tmpfs none ${rows}/db`);
        assert.match(await refusal("fleet stack backup notes"), /is no longer/);
        await sh(`umount ${rows}/db`);
        await sh(`mv ${rows} ${rows}.old; cp -a ${rows}.old ${rows}`);
        for (const line of ["fleet stack backup notes", "WORD=second fleet up --safe"]) {
          assert.match(await refusal(line), /\/data of container notes-app-1 is no longer/);
        }
        await sh(`rm -r ${rows}; mv ${rows}.old ${rows}; fleet up; fleet stack backup notes`);
      },
    );

    await t.step("no restore writes beneath the mount point", async () => {
      await sh(`fleet down; mkdir /run/disk; mount --bind ${DATA} /run/disk; umount ${DATA}`);
      assert.match(await refusal("fleet up"), /is not mounted: mount it .* mount a new disk/);
      for (const line of ["stack restore --yes notes", `volume restore --yes ${rows}`]) {
        assert.match(await refusal(`fleet ${line}`), /is not mounted, and would later hide/);
      }
      assert.equal(await sh(`ls -A ${DATA}; mount --bind /run/disk ${DATA}`), "");
    });

    await t.step("a stack's restore writes its folder", async () => {
      assert.match(await h1.sh(`rm -r ${cwd}; fleet stack restore --yes notes`), /are back in/);
      await checkProject();
    });

    await t.step("so does a recovery, on a machine without the old disk", async () => {
      await sh("fleet down; fleet up");
      const untilEditsAreBack = await edit("last");
      await sh("fleet stack backup notes");
      assert(await isWhole());
      await h1.sh(`fleet leave --force; rm -r ${cwd}; umount ${DATA}`);
      assert.match(
        await h1.sh(`fleet restore --yes ${access} 2>&1`),
        /had a disk at \S+tank, and h1 has none.*are back in/s,
      );
      await untilEditsAreBack();
      // No deployment has stored these edits yet.
      await sh("fleet up");
      await checkProject();
      assert.match(await sh("fleet doctor || true"), /backups of stacks are up to date/);
      assert.match(
        await sh(`fleet volume repository ${access}-2; fleet doctor || true`),
        /notes.*no backup since the repository was changed/,
      );
    });
  }));
