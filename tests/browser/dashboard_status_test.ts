/** The dashboard says what happens if an app's machine dies, and has the standby's switch. */
import assert from "node:assert/strict";
import { bundleUi } from "@/scripts/bundle_ui.ts";
import { fromRoot } from "@/scripts/run.ts";
import { violations } from "./support/accessibility.ts";
import { launchBrowser, newPage } from "./support/browser.ts";
import { openLoaded, type PageWorld, pageWorld } from "./support/page_world.ts";
import { deploySamples } from "./support/sample_cluster.ts";
import { OWN_LEVELS } from "@/src/model/upgrade/format.ts";

const SHOTS = fromRoot("dist/screenshots");

/** Does the leader's work for the standby of `photos`: a copy, the images and a lease. */
function prepareStandby(world: PageWorld): void {
  world.write((tx) => {
    const volume = tx.get("volume", "photos_data")!;
    const From = volume.Places[0]!.NodeID;
    const others = [...tx.all("node")].filter(({ ID }) => ID !== From);
    const NodeID = others[0]!.ID;
    const At = new Date().toISOString();
    tx.update("volume", { ...volume, Copies: [{ NodeID, From, At, Bytes: 1 }] });
    const stack = tx.get("stack", "photos")!;
    const Images = [...tx.all("service")]
      .map(({ Spec }) => Spec.TaskTemplate!.ContainerSpec!.Image!);
    tx.update("stack", { ...stack, Standby: { ...stack.Standby!, Node: { NodeID, Images } } });
    const Data = [{ Name: volume.ID, TakeOverMs: stack.Standby!.TakeOverMs }];
    const Witnesses = others.map(({ ID }) => ({ NodeID: ID, Addr: "" }));
    const Lease = { ID: "lease", Data, Witnesses, Confirmed: true };
    tx.update("node", { ...tx.get("node", From)!, Lease });
  });
}

function describeNodes(world: PageWorld, Volumes: { Problem?: string }): void {
  world.write((tx) => {
    for (const node of [...tx.all("node")]) {
      const Description = { ...node.Description, Volumes, Levels: OWN_LEVELS };
      tx.update("node", { ...node, Role: "manager", Description });
    }
  });
}

Deno.test("the dashboard shows each app's outlook, and switches its standby", async (t) => {
  await bundleUi(fromRoot("dist/ui"));
  await Deno.mkdir(SHOTS, { recursive: true });
  const world = await pageWorld();
  const browser = await launchBrowser();
  try {
    describeNodes(world, {});
    await world.send("POST", "/fleet/policy", { Volumes: "stay" });
    await deploySamples(world);
    const context = await browser.newContext({ viewport: { width: 1280, height: 860 } });
    const { page, complaints } = await newPage(context);
    page.setDefaultTimeout(20_000);
    await page.goto(world.link());
    const shoot = (name: string) => page.screenshot({ path: `${SHOTS}/standby-${name}.png` });
    const flip = async (confirm: string) => {
      await page.getByRole("switch", { name: "Standby" }).click();
      await page.click(`dialog button:text-is('${confirm}')`);
    };

    await t.step("a card says that its app stays down", async () => {
      await page.waitForSelector("[data-app=photos]:has-text('stays down; last backup 2 h ago')");
    });

    await t.step("the switch shows the progress, and then the new outlook", async () => {
      await openLoaded(page, world, "#/stack/photos");
      await flip("Turn on");
      await page.waitForSelector("[data-standby=preparing]:has-text('copying its data')");
      await shoot("preparing");
      prepareStandby(world);
      await page.waitForSelector("[data-standby=ready] [aria-checked=true]");
      await page.waitForSelector(".facts:has-text('loses up to 90 s')");
      await shoot("ready");
      assert.deepEqual(await violations(page), []);
      await openLoaded(page, world, "#/");
      await page.waitForSelector("[data-app=photos]:has-text('loses up to 90 s')");
      await shoot("overview");
    });

    await t.step("the card names what prevents a standby, and the switch ends it", async () => {
      describeNodes(world, { Problem: "rsync is missing" });
      await openLoaded(page, world, "#/stack/shop");
      await flip("Turn on");
      await page.waitForSelector("[data-standby=prevented]:has-text('rsync is missing')");
      await shoot("prevented");
      await flip("Turn off");
      await page.waitForSelector("[data-standby=off]");
      assert.equal(world.store.get("stack", "shop")!.Standby, undefined);
    });

    await t.step("the overview and the Data page have the backups of fleet status", async () => {
      world.write((tx) => {
        const volume = tx.get("volume", "photos_data")!;
        const GoodBackup = volume.LastBackup!;
        const LastBackup = { ...GoodBackup, Problem: "the disk is full" };
        tx.update("volume", { ...volume, GoodBackup, LastBackup });
      });
      for (const hash of ["#/volumes", "#/"]) {
        await openLoaded(page, world, hash);
        await page.waitForSelector("[data-app=photos] .tone-busy:has-text('2 h ago, fails')");
      }
      await page.waitForSelector(".figure:has-text('Apps with data'):has-text('1 to back up')");
    });

    await t.step("the times in the managers' sentences are local", async () => {
      world.write((tx) => {
        const CopyProblem = "h2 is full since 2026-03-01 14:05 UTC";
        tx.update("volume", { ...tx.get("volume", "photos_data")!, CopyProblem });
      });
      const { page } = await newPage(await browser.newContext({ timezoneId: "Asia/Tokyo" }));
      await page.goto(world.link());
      await page.waitForSelector("[data-link=live]");
      for (const hash of ["#/volumes", "#/stack/photos"]) {
        await openLoaded(page, world, hash);
        await page.waitForSelector("text=full since 2026-03-01 23:05");
        assert.doesNotMatch(await page.innerText("main"), /\d UTC/);
      }
      await page.close();
    });

    await t.step("without a leader, only the buttons that show something remain", async () => {
      world.leader.id = "";
      await page.waitForSelector(".health :text('No leader')");
      for (const hash of ["#/", "#/stack/photos", "#/volumes", "#/node/node1"]) {
        await openLoaded(page, world, hash);
        const labels = await page.locator("main :is(button, .button):visible").allInnerTexts();
        const shows = /^(Logs|Details|What helps|Whole history)$/;
        assert.deepEqual(labels.filter((label) => !shows.test(label)), [], hash);
      }
      await openLoaded(page, world, "#/");
      await page.waitForSelector("[data-app=photos] a:has-text('Logs')");
      await shoot("no-leader");
      world.leader.id = "node1";
      await page.waitForSelector("[data-app=photos] a:has-text('Restart…')");
    });

    await t.step("a viewer sees the standby, and has no switch", async () => {
      const { page } = await newPage(await browser.newContext());
      await page.goto(world.link("read-only"));
      await openLoaded(page, world, "#/stack/shop");
      await page.waitForSelector("[data-standby=off]");
      await page.waitForSelector(".facts:has-text('stays down')");
      assert.equal(await page.getByRole("switch").count(), 0);
    });
    assert.deepEqual(complaints, []);
  } finally {
    await browser.close();
    await world.close();
  }
});
