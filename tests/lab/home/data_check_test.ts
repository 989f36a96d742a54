/** The rule of the check before every start, on real disks and a real engine. */
import assert from "node:assert/strict";
import type { ProblemList } from "@/src/model/problem.ts";
import { until } from "../../support/until.ts";
import { mountDisk } from "../support/home_server/disks.ts";
import { copyToNewDisk, reboot, restoreFromTar } from "../support/home_server/events.ts";
import { PROJECTS, withHomeServer } from "../support/home_server/home_server.ts";
import { idleService } from "../support/home_server/images.ts";
import { LAYOUTS } from "../support/home_server/layouts.ts";

const cwd = `${PROJECTS}/paper`;
const RAM_LOGS = `${LAYOUTS["RAM disk"].folder}/logs/paper`;
const MOUNTS = [
  ...["./data:/data", "./inbox:/inbox", "./cache:/cache", "./acme.json:/acme.json", "rows:/rows"],
  ...[`${RAM_LOGS}:/logs`, "/run/paper:/pids"],
];
const project = (version: number) => ({
  services: { app: { ...idleService(...MOUNTS), environment: { VERSION: `${version}` } } },
  volumes: { rows: {} },
});

Deno.test("only data in danger keeps an app down", async (t) => {
  const parts = ["data disk", "RAM disk", "mount inside"] as const;
  await withHomeServer("home-data", { parts }, async (server) => {
    await server.form();
    const h1 = server.host("h1");
    const sh = (script: string, folder = cwd) => h1.sh(script, { cwd: folder });
    const refusal = async (script: string, folder = cwd) => {
      const { code, stderr } = await h1.try(script, { cwd: folder });
      assert.notEqual(code, 0, `${script} was not refused`);
      return stderr;
    };
    const containers = (service = "paper_app") =>
      h1.sh(`docker ps -q -f label=com.docker.swarm.service.name=${service}`);
    const runs = () => until("the app runs", async () => await containers() !== "");
    const waits = (text: RegExp) =>
      until(`the app says ${text}`, async () => {
        const tasks = await server.lab.tasks("paper_app");
        return tasks.some((one) =>
          one.DesiredState !== "shutdown" && text.test(`${one.Status.Err}`)
        );
      });
    const replacements = async () =>
      (await server.lab.get<{ Sentence: string }[]>("h1", "/fleet/history?app=paper"))
        .filter(({ Sentence }) => Sentence.startsWith(`${cwd}/data on h1 was replaced`));

    await h1.writeProject(cwd, project(1));
    await sh(`mkdir data inbox cache ${RAM_LOGS} /run/paper
      for file in data/rows inbox/scan cache/page acme.json ${RAM_LOGS}/log; do echo x >$file; done
      fleet up; fleet exec app sh -c 'echo precious >/rows/rows' </dev/null; fleet restart app`);

    await t.step("an update stays although the app empties its inbox", async () => {
      const next = project(2);
      const command = ["sh", "-c", "rm -f /inbox/*; trap exit TERM; sleep 9999 & wait"];
      await h1.writeProject(cwd, { ...next, services: { app: { ...next.services.app, command } } });
      await sh("fleet up --safe; fleet restart app");
      assert.equal(await sh("fleet exec app sh -c 'echo $VERSION; ls /inbox' </dev/null"), "2\n");
    });

    await t.step(
      "an emptied file and a deleted cache start, also without a deployment",
      async () => {
        await sh("fleet stop app; : >acme.json; rm -r cache; fleet start app");
        await sh("echo x >cache/page; fleet down; rm -r cache; fleet up");
        await sh("rm -r cache; fleet up; fleet restart app");
      },
    );

    await t.step("folders from tar start, and the history notes it", async () => {
      await sh("fleet down");
      for (const folder of ["data", "inbox"]) await restoreFromTar(h1, `${cwd}/${folder}`);
      await sh("fleet up");
      await until("the history has it", async () => (await replacements()).length === 1);
      const { Problems } = await server.lab.get<ProblemList>("h1", "/fleet/problems");
      const failures = Problems.filter(({ Kind }) => Kind !== "data-unprotected");
      assert.doesNotMatch(JSON.stringify(failures), /paper/);
    });

    await t.step("a folder on a bigger disk starts", async () => {
      await sh("fleet stop app");
      await copyToNewDisk(h1, `${cwd}/data`, { name: "bigger", mib: 128 });
      await sh("fleet start app");
      await until("the history has it", async () => (await replacements()).length === 2);
    });

    await t.step("after a reboot, the app starts without its RAM disks' folders", async () => {
      await reboot(h1);
      await runs();
      await sh("fleet up");
    });

    await t.step("without its disk, the app waits although older files lie beneath", async () => {
      await sh(
        "fleet stop app; mkdir /run/disk; mount --bind data /run/disk; umount data",
      );
      await sh("test -s data/rows; fleet start -d app");
      await waits(/paper\/data is not mounted/);
      assert.match(await refusal("fleet up"), /data is not mounted.*--accept-data/);
      assert.equal(await containers(), "");
      await sh("mount --bind /run/disk data");
      await runs();
      await sh("fleet down; umount data; fleet up --accept-data ./data");
    });

    await t.step(
      "an app starts soon after the slow disk with the media that it reads",
      async () => {
        const [folder, disk] = [`${PROJECTS}/player`, `${PROJECTS}/usb`];
        await h1.writeProject(folder, {
          services: { app: idleService(`${disk}/films:/films:ro`) },
        });
        await sh(`mkdir -p ${disk}/films; touch ${disk}/films/one; fleet up`, folder);
        await sh(`fleet stop app; mv ${disk}/films ${disk}/late; fleet start -d app`, folder);
        await until(
          "the folder is missed",
          async () =>
            (await server.lab.tasks("player_app")).some(({ Status }) =>
              /lacks the path/.test(`${Status.Err}`)
            ),
        );
        await sh(`mv ${disk}/late ${disk}/films`);
        await until("the app runs", async () => await containers("player_app") !== "", 120_000);
        await sh("fleet down", folder);
      },
    );

    await t.step("two apps of one image share media that holds an SQLite file", async () => {
      const media = `${PROJECTS}/media`;
      const sqlite = (path: string) => `printf 'SQLite format 3\\0' >${path}`;
      await sh(`mkdir -p ${media}/books; ${sqlite(`${media}/books/metadata.db`)}`);
      const [shows, anime] = [`${PROJECTS}/shows`, `${PROJECTS}/anime`];
      for (const folder of [shows, anime]) {
        const app = idleService("./config:/config", `${media}:/media`);
        await h1.writeProject(folder, { services: { app } });
        await sh(`mkdir config; ${sqlite("config/app.db")}`, folder);
      }
      await sh("fleet up; fleet restart app", shows);
      await sh("docker compose up -d", anime);
      await sh("fleet down; fleet up; fleet down", shows);
      await sh("docker compose down", anime);
    });

    await t.step("a disk inside the data is awaited too", async () => {
      const { folder } = LAYOUTS["mount inside"];
      await sh("fleet up; fleet down; umount data/child", folder);
      assert.match(await refusal("fleet up", folder), /data\/child is not mounted/);
      await sh("rmdir data/child; fleet up; fleet down", folder);
    });

    await t.step(
      "a folder that is gone, new and empty, or an emptied database is refused",
      async () => {
        await sh("fleet down; mv data kept");
        assert.match(await refusal("fleet up"), /data .* is missing or empty/);
        assert.match(await refusal("mkdir data; fleet up"), /--start-empty/);
        await sh("rmdir data; mv kept data; printf 'SQLite format 3\\0' >data/app.db; fleet up");
        assert.match(await refusal("fleet down; rm data/*; fleet up"), /is missing or empty/);
        await sh("fleet up --start-empty ./data");
      },
    );

    await t.step(
      "two apps of one image share downloads, and one app does not run twice",
      async () => {
        const services = {
          app: idleService("./config:/config", `${PROJECTS}/downloads:/downloads`),
        };
        const [films, series, music] = ["films", "series", "music"].map((one) =>
          `${PROJECTS}/${one}`
        );
        await sh(`mkdir ${PROJECTS}/downloads`);
        for (const one of [films, series, music]) await h1.writeProject(one!, { services });
        await sh("docker compose up -d", films);
        for (const folder of [series, music]) await sh("fleet up", folder);
        for (const folder of [films, series]) {
          assert.match(await refusal("fleet up -p twin", folder), /would be a second writer/);
        }
      },
    );

    await t.step("the app starts after the engine's data root has moved", async () => {
      const root = (await sh("docker info -f '{{.DockerRootDir}}'")).trim();
      await h1.labHost.stop("agent");
      await h1.labHost.stop("dockerd");
      await h1.labHost.crash();
      await h1.labHost.boot();
      await h1.start("disks");
      await sh(`cp -a ${root} ${root}.new; rm -r ${root}; ln -s ${root}.new ${root}; umount data`);
      await h1.labHost.startEngine();
      await h1.labHost.startAgent();
      await runs();
      assert.equal(
        await sh("fleet up >/dev/null; fleet exec app cat /rows/rows </dev/null"),
        "precious\n",
      );
    });

    await t.step("after a power cut, a reader and a writer wait for their late disk", async () => {
      const folder = `${PROJECTS}/cinema`;
      const disk = `${PROJECTS}/nas`;
      const mount = mountDisk({ name: "nas", mib: 32 }, disk);
      await h1.atEveryStart("neighbours", mount);
      await h1.writeProject(folder, {
        services: {
          reader: idleService(`${disk}/films:/films:ro`, "/etc/localtime:/etc/localtime:ro"),
          writer: idleService(`${disk}/inbox:/inbox`),
          backup: idleService(`${PROJECTS}:/projects:ro`),
        },
      });
      await sh(`mkdir ${disk}/films ${disk}/inbox; touch ${disk}/films/one; fleet up`, folder);
      await h1.labHost.crash();
      await h1.labHost.boot();
      await h1.start("disks");
      // Docker leaves such folders on the bare mount point.
      await h1.sh(`mkdir ${disk}/films ${disk}/inbox`);
      await h1.labHost.startEngine();
      await h1.labHost.startAgent();
      await until("the backup tool runs", async () => await containers("cinema_backup") !== "");
      await until("doctor names the disk for both", async () => {
        const { stdout } = await h1.try("fleet doctor");
        return ["films", "inbox"].every((name) =>
          RegExp(`${name}.*nas is not mounted`).test(stdout)
        );
      });
      assert.match(await sh("fleet ps", folder), /nas is not mounted/);
      assert.equal(await containers("cinema_reader") + await containers("cinema_writer"), "");
      await h1.start("neighbours");
      for (const service of ["cinema_reader", "cinema_writer"]) {
        await until(`${service} runs`, async () => await containers(service) !== "");
      }
      assert.equal(
        await h1.sh(`docker exec ${(await containers("cinema_reader")).trim()} ls /films`),
        "one\n",
      );

      await sh(`fleet down; umount ${disk}; touch ${disk}/films/copy; fleet up reader`, folder);
      await sh("fleet down", folder);
    });
  });
});
