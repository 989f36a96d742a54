/** Several nights of scheduled backups with a real restic, on an agent whose date the test sets. */
import assert from "node:assert/strict";
import type { CheckStatus } from "@/src/features/backups/records/model/repository_check.ts";
import { quickRepository } from "../../support/quick_repository.ts";
import { until } from "../../support/until.ts";
import { HOME } from "../support/home_server/folders.ts";
import { withHomeServer } from "../support/home_server/home_server.ts";
import { idleService } from "../support/home_server/images.ts";
import { addPhone } from "../support/home_server/phone.ts";

const PASSWORD = "a-long-password";
const REPOSITORY = `${HOME}/repository`;
const APPS = ["notes", "photos"];
const DAY_MS = 86_400_000;

Deno.test("each night's backups get one check, which reads the next share", (t) =>
  withHomeServer("home-nights", {}, async (server) => {
    const h1 = server.host("h1");
    const restic = (await h1.sh("command -v restic")).trim();
    await h1.write(
      `${HOME}/bin/restic`,
      `#!/bin/sh\necho "$*" >>${HOME}/calls\nexec ${restic} "$@"`,
    );
    await h1.sh(
      "chmod +x bin/restic; echo +0d >clock; mkdir -p /dev/shm; mount -t tmpfs shm /dev/shm",
    );
    await h1.labHost.stop("agent");
    await h1.labHost.startAgent(undefined, undefined, {
      PATH: `${HOME}/bin:${(await h1.sh("echo $PATH")).trim()}`,
      LD_PRELOAD: "/usr/$LIB/faketime/libfaketimeMT.so.1",
      FAKETIME_TIMESTAMP_FILE: `${HOME}/clock`,
      FAKETIME_CACHE_DURATION: "1",
      DONT_FAKE_MONOTONIC: "1",
      NO_FAKE_STAT: "1",
    });
    await server.form();
    await using phone = await addPhone(server);
    for (const app of APPS) {
      await h1.writeProject(`${HOME}/${app}`, { services: { app: idleService("./data:/data") } });
      await h1.sh(`cd ${app}; mkdir data; head -c 5000000 /dev/urandom >data/rows; fleet up`);
    }
    await quickRepository(h1.path(REPOSITORY), PASSWORD);
    await h1.sh(`echo ${PASSWORD} >password
      fleet volume repository --password-file password ${REPOSITORY}
      fleet stack backup --all --schedule '0 ${(new Date().getUTCHours() + 12) % 24} * * *'`);

    const lastCheck = async () =>
      (await server.lab.get<CheckStatus>("h1", "/fleet/repository/check")).Last;
    let day = 0;
    /** Lets a day pass, and returns the shares that restic has read. */
    const night = async () => {
      const beganMs = Date.now() + ++day * DAY_MS;
      await h1.sh(`: >calls; echo +${day}d >next; mv next clock`);
      const isChecked = async () => Date.parse((await lastCheck())?.CheckedAt ?? "") > beganMs;
      await until(`the check of day ${day}`, isChecked, 180_000, 500);
      return (await h1.read(`${HOME}/calls`)).match(/(?<=--read-data-subset=)\S+/g) ?? [];
    };

    await t.step("without a setting, a small repository is read after the round", async () => {
      assert.deepEqual(await night(), ["1/1"]);
      for (const app of APPS) assert.match(await h1.sh(`fleet stack backups ${app}`), /read back/);
    });

    await t.step("a limit of 0 leaves one check of the structure", async () => {
      await h1.sh("fleet volume check --daily-limit 0");
      assert.deepEqual(await night(), []);
      const verbs = (await h1.read(`${HOME}/calls`)).match(/ (backup|check) /g)!.join("");
      assert.match(verbs, /^( backup ){4,} check ( backup )*$/);
    });

    await t.step(
      "a limit spreads the data over days, and a changed byte shows on its day",
      async () => {
        await h1.sh("fleet volume check --daily-limit 4m");
        // The 10 MB of the first night count against the limit.
        assert.deepEqual(await night(), []);
        const pack = (await h1.sh(`ls -S ${REPOSITORY}/data/*/* | head -n 1`)).trim();
        await h1.sh(`echo damage | dd of=${pack} bs=1 seek=1000 conv=notrunc`);
        const itsShare = parseInt(pack.split("/").at(-2)!, 16) % 3 + 1;
        for (const share of [1, 2, 3]) {
          assert.deepEqual(await night(), [`${share}/3`]);
          assert.equal((await lastCheck())!.Damage !== undefined, share >= itsShare);
        }
        const isNamed = () => phone.alarms.some((text) => /damaged.*(notes|photos)/s.test(text));
        await until("the notification", isNamed, 180_000, 500);
      },
    );

    await t.step("after a repair, the next night makes the backups whole", async () => {
      await h1.try("fleet volume check --daily-limit ''; fleet volume repair");
      assert.deepEqual(await night(), ["1/1"]);
      assert.equal((await lastCheck())!.Damage, undefined);
    });
  }));
