/**
 * Tests the commands for whole stacks in docs/reference/backups.md, with lost nodes and a lost
 * leader.
 */
import assert from "node:assert/strict";
import type { StackDataStatus } from "@/src/features/backups/records/model/stack_backup.ts";
import { quickRepository } from "../../support/quick_repository.ts";
import { until } from "../../support/until.ts";
import type { ProblemList } from "@/src/model/problem.ts";
import { withFleetLab } from "../support/fleet_lab.ts";
import { loadPostgresImage } from "../support/postgres_image.ts";
import { CountingStack } from "./counting_stack.ts";

const APART = ["node.labels.app==yes", "node.labels.db==yes"];

Deno.test("a stack is backed up, restored and moved as one", async (t) => {
  const nas = await Deno.makeTempDir({ prefix: "nas-" });
  await withFleetLab("stack-backup", 3, async (lab) => {
    await lab.form({ managers: 3 });
    await loadPostgresImage(lab.lab.hosts);
    const shop = new CountingStack(lab, nas);
    const typed = async (line: string, code = 0) => {
      const said = await shop.typed(line, code);
      console.log(`$ ${line}\n${said}`);
      return said;
    };
    const status = () => lab.get<StackDataStatus>(shop.manager, "/fleet/stacks/shop/data");
    await quickRepository(`${nas}/repository`, "a-long-password");
    await Deno.writeTextFile(`${nas}/password`, "a-long-password");
    await typed(`fleet volume repository --password-file ${nas}/password ${nas}/repository`);
    await typed(
      "fleet node update --label-add app=yes h2; fleet node update --label-add db=yes h3",
    );
    await shop.deploy("one", APART);
    await shop.inApp("echo first >/wal/film");
    const first = await shop.backUp("fleet stack backup --exclude media shop");
    console.log(first.said);

    await t.step("the backup has both nodes, and leaves the media out", async () => {
      assert.match(
        first.said,
        /shop, version 1, as \w+: shop_db, shop_files;[^]*Left out: shop_media/,
      );
      await typed(
        "fleet stack backup --all --schedule '0 3 * * *'",
      );
      assert.match(
        await typed("fleet stack backups shop"),
        /h2, h3[^]*common schedule[^]*shop_media/,
      );
      assert.match(await typed("fleet volume snapshots shop_db"), /\n\w{8} +shop_db/);
      assert.match(await typed("fleet volume check shop_db"), /is whole/);
    });

    await t.step("a restore brings back the data, the version and its secret", async () => {
      await shop.deploy("two", APART, {
        "io.fleet.backup.stop": "true",
        "io.fleet.backup.before": "echo before >>/wal/hooks",
        "io.fleet.backup.after": "echo after >>/wal/hooks",
      });
      await shop.inApp("echo second >/wal/film");
      console.log((await shop.backUp("fleet stack backup shop")).said);
      assert.equal(await shop.inApp("cat /wal/hooks"), "before\nafter");
      assert.match(await typed("fleet stack restore shop", 2), /add --yes/);
      const said = await typed(`fleet stack restore --yes --backup ${first.id} shop`);
      assert.match(said, /secret shop_word gets its value of then[^]*converged/);
      await shop.foundMoment("one", first.counts);
      assert.equal(await shop.inApp("cat /wal/film"), "second");
      assert.match(await typed("fleet volume ls"), /shop_db@\S+ +h3/);
      await typed("fleet stack history shop");
    });

    await t.step("a stack moves as one, or not at all", async () => {
      assert.match(
        await typed("fleet stack move shop h1", 1),
        /shop_db cannot move[:;] .*labels.db/,
      );
      await typed("fleet node update --label-add app=yes h1");
      await typed("fleet stack move shop h1", 1);
      assert.deepEqual(await shop.hosts(), ["h2", "h3"]);
      await typed("fleet node update --label-add db=yes h1");
      const before = await shop.count();
      await typed("fleet stack move shop h1");
      await until("both run on h1", async () => (await shop.hosts()).join() === "h1,h1");
      await shop.foundMoment("one", [before, Infinity]);
    });

    await t.step("a restore works after the stack was removed", async () => {
      await typed("fleet stack rm shop");
      await until("no task is left", async () => (await shop.hosts()).join("") === "");
      await typed(`fleet stack restore --yes --backup ${first.id} shop`);
      await shop.foundMoment("one", first.counts);
      await typed("fleet volume move shop_db h3");
      await until("the database runs on h3", async () => (await shop.hosts()).join() === "h1,h3");
    });

    await t.step("a cancelled backup is none, and a new leader finishes a backup", async () => {
      await typed("fleet stack backup -d shop; fleet stack backup --cancel shop");
      assert.equal((await typed("fleet stack backups -q shop")).trim().split("\n").length, 2);
      assert.match(
        await shop.typed("fleet doctor | cat"),
        /the last backup failed: it was cancelled/,
      );
      await typed("fleet stack backup -d shop");
      await typed("fleet node demote h1");
      shop.manager = "h2";
      await until("the backup has ended", async () => (await status()).Job === undefined, 120_000);
      assert.equal((await status()).LastBackup?.Problem, undefined);
      await typed("fleet node promote h1");
      await until(
        "h1 manages again",
        async () => /h1 .*Reachable/.test(await shop.typed("fleet node ls")),
      );
    });

    await t.step("a lost pack is reported, and a repair makes the next backup whole", async () => {
      const packs = () => shop.typed(`find ${nas}/repository/data -type f -size +900k`);
      const old = await packs();
      await shop.inApp("head -c 1000000 /dev/urandom >/data/photo");
      await typed("fleet stack backup shop");
      for (const path of (await packs()).split("\n")) {
        if (!old.includes(path)) await Deno.remove(path);
      }
      const refusal = await typed("fleet stack restore --dry-run shop", 1);
      assert.match(refusal, /the newest whole one is \w{8}/);
      assert.match(
        await typed("fleet volume check --all", 1),
        /damaged: backup \w{8} of stack shop/,
      );
      assert.match(await typed("fleet stack backups shop"), /DAMAGED[^]*read back/);
      await typed("fleet volume check --daily-limit 1g");
      // The next step restores a new backup with the same photo.
      assert.match(await typed("fleet volume repair"), /Repaired the repository/);
    });

    await t.step("the data of a lost node comes back on another one", async () => {
      const last = await shop.backUp("fleet stack backup shop");
      // The restore below must open a record that the old password has sealed.
      assert.match(await typed("fleet volume repository --new-password"), /The new password/);
      await until("the old keys are gone", async () => {
        const { Problems } = await lab.get<ProblemList>(shop.manager, "/fleet/problems");
        return !Problems.some(({ Kind }) => Kind === "backup-password");
      }, 180_000);
      assert.equal([...Deno.readDirSync(`${nas}/repository/keys`)].length, 2);
      await lab.host("h3").crash();
      await until("only h3 is down", async () => {
        const nodes = await lab.fleet("h2", "node", "ls");
        return /h3 +Down/.test(nodes) && nodes.match(/ Ready /g)?.length === 2;
      });
      assert.match(
        await typed("fleet stack backup shop", 1),
        /Backed up shop.*: shop_files;[^]*lacks volume shop_db: .* is on h3, which is not ready/,
      );
      assert.match(await typed("fleet stack restore --yes shop", 1), RegExp(`--backup ${last.id}`));
      assert.match(
        await typed(`fleet stack restore --yes --backup ${last.id} shop`),
        /on h1, because h3 is lost/,
      );
      await shop.foundMoment("one", last.counts);
      await typed("fleet doctor | cat");
    });
  });
  await Deno.remove(nas, { recursive: true });
});
