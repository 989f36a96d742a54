/** Safe updates under a visitor who writes all the time. `safe_update_faults` has more power cuts. */
import assert from "node:assert/strict";
import { until } from "../../support/until.ts";
import { withFleetLab } from "../support/fleet_lab.ts";
import { addDisks } from "../support/power_cuts.ts";
import { loadProxyImage } from "../support/proxy_image.ts";
import { REGISTRY_SETTINGS } from "../support/registry.ts";
import { updateWithPowerCut } from "../support/update_power_cut.ts";
import { UpdatedShop } from "../support/updated_shop.ts";

const whole = (version: number) => ({ version, lost: [], isMigrated: false });

Deno.test("an update keeps every acknowledged row, whether it works or not", async (t) => {
  await withFleetLab("safe", 2, async (lab) => {
    await addDisks(lab.host("h2"));
    await Promise.all([lab.form(), loadProxyImage(lab.lab.hosts)]);
    const labels = "fleet.domain: 'shop.lan:8000,http-only'";
    await using shop = await UpdatedShop.start(lab, { labels });
    await shop.must("up");
    shop.visit();
    assert.deepEqual(await shop.serving(), whole(1));

    await t.step("a good version serves, after a trial without visitors", async () => {
      await shop.push("good");
      const update = shop.must("fleet stack update shop");
      await until("the trial", async () => (await shop.status())?.Job?.Step === "judge");
      await lab.converged("shop_app", 1);
      const rows = shop.acknowledged.length;
      const curl = ["curl", "-si", "-H", "Host: shop.lan", `http://${lab.host("h1").address}/`];
      const { stdout: answer } = await lab.host("h2").exec(curl);
      assert.match(answer, /^HTTP\/1.1 503[^]*retry-after: 30[^]*being updated/i);
      assert.match((await shop.fleet("down")).stderr, /shop is being updated/);
      assert.equal(shop.acknowledged.length, rows);
      const said = await update;
      console.log(said);
      assert.match(said, /shop: the new version works and serves/);
      assert.deepEqual(await shop.serving(), whole(2));
      const images = await lab.docker("h2", "ps", "-f", "name=shop-app", "--format", "{{.Image}}");
      assert.match(images, /\/\w+:\w+\s*$/, "the image has the file's name");
      await until("the domain", async () => / 200 /.test((await lab.host("h2").exec(curl)).stdout));
    });

    await t.step("down and up do not go back to the image that the engine has", async () => {
      await shop.must("down");
      await shop.must("up");
      assert.deepEqual(await shop.serving(), whole(2));
    });

    await t.step("a rollback with the data says which writes it gives up", async () => {
      assert.match(
        (await shop.fleet("stack rollback --data shop")).stdout,
        /gives up all that was written/,
      );
      console.log(await shop.must("stack rollback --data -y shop"));
      const { version, lost } = await shop.serving();
      assert.ok(version === 1 && lost.length > 0 && lost[0]! > shop.acknowledged[0]!);
      shop.acknowledged.splice(shop.acknowledged.indexOf(lost[0]!), lost.length);
    });

    await t.step("a version that migrates and crashes is undone", async () => {
      await shop.push("crashes");
      const { code, stdout, stderr } = await shop.fleet("up --safe --pull always app");
      console.log(stdout, stderr);
      assert.equal(code, 3, stderr);
      assert.match(stderr, /the old version and its data are back[^]*cannot start with/);
      assert.doesNotMatch(stderr, /hunter2/);
      assert.deepEqual(await shop.serving(), whole(1));
      assert.match(await shop.must("volume ls"), /shop_db@.* set aside/);
    });

    // By then the new version has dropped the table, so only the checkpoint has the rows.
    await t.step("a power cut of the data's node on the way back loses no row", async () => {
      const cut = { host: lab.host("h2"), at: "undo" } as const;
      const { Outcome, Failure } = await updateWithPowerCut(lab, shop, cut);
      assert.equal(Outcome, "undone", Failure?.Reason);
      assert.deepEqual(await shop.serving(), whole(1));
    });
  }, { engineSettings: REGISTRY_SETTINGS });
});
