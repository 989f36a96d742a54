/** A stack is backed up, restored and moved from its card, on real engines. */
import assert from "node:assert/strict";
import { fromRoot } from "@/scripts/run.ts";
import { UI_ARGS } from "../lab/support/dashboard_attacks.ts";
import { withFleetLab } from "../lab/support/fleet_lab.ts";
import { loadPostgresImage } from "../lab/support/postgres_image.ts";
import { CountingStack } from "../lab/volumes/counting_stack.ts";
import { until } from "../support/until.ts";
import { violations } from "./support/accessibility.ts";
import { launchBrowser } from "./support/browser.ts";
import { link, logIn, open } from "./support/lab_dashboard.ts";

Deno.test("an app's card backs up, restores and moves all of its data", async () => {
  const nas = await Deno.makeTempDir({ prefix: "nas-" });
  await withFleetLab("ui-stack-data", 2, async (lab) => {
    await lab.form();
    await loadPostgresImage(lab.lab.hosts);
    const shop = new CountingStack(lab, nas);
    await shop.typed(`fleet volume repository ${nas}/repository`);
    await shop.deploy("one", ["node.hostname==h1", "node.hostname==h2"]);
    const browser = await launchBrowser(lab.host("h1").layout.namespace);
    await using _ = { [Symbol.asyncDispose]: () => browser.close() };
    const { page, complaints } = await logIn(await browser.newContext(), await link(lab));
    const look = async (name: string, selector: string) => {
      await page.waitForSelector(selector);
      await page.screenshot({ path: fromRoot(`dist/screenshots/stack-data-${name}.png`) });
      assert.deepEqual(await violations(page), []);
    };
    const fromCard = async (action: string) => {
      await open(page, "#/");
      await page.click(`a[aria-label='${action} shop']`);
    };
    const confirm = async () => {
      await page.click("dialog[open] .buttons button:last-child");
      await page.waitForSelector("dialog", { state: "detached" });
    };

    await fromCard("Back up");
    await page.uncheck("label:has-text('shop_media') input");
    await look("backup", "dialog[open]");
    const before = await shop.count();
    await confirm();
    await page.waitForSelector(
      "[data-stack-data] dt:text('Whole backup') + dd:has-text('ago')",
    );
    const counts = [before, await shop.count()];
    await page.click("text=Schedule…");
    await look("schedule", "dialog[open]");
    await confirm();
    await look(
      "page",
      "[data-stack-data]:has-text('as for all apps'):has-text('not in backups')",
    );
    const kept = "[data-stack-data] dt:text('Kept') + dd";
    await page.waitForSelector(`${kept}:text('7 daily, 5 weekly, 12 monthly')`);
    await page.click("text=Schedule…");
    for (const rule of ["Daily", "Weekly", "Monthly"]) await page.getByLabel(rule).fill("");
    await page.waitForSelector("dialog :text('no backup is ever removed')");
    await confirm();
    await page.waitForSelector(`${kept}:has-text('no backup is ever removed')`);
    await page.click("text=Schedule…");
    assert.equal(await page.getByLabel("Daily").inputValue(), "");
    await confirm();
    await open(page, "#/");
    await look("card", "[data-app=shop] .dot.tone-ok:has-text('ago')");

    await shop.deploy("two");
    await until("the deployment has its verdict", async () => {
      const [newest] = await lab.get<{ Result: string }[]>("h1", "/fleet/stacks/shop/versions");
      return newest?.Result === "converged";
    });
    await fromCard("Move");
    await page.selectOption("dialog select", { label: "h2" });
    await look("move", "dialog li:has-text('from h1 to h2')");
    await confirm();
    await until("both run on h2", async () => (await shop.hosts()).join() === "h2,h2");

    // The backup's app must run on h1, but the media that it left out is on h2 now.
    await fromCard("Restore");
    await look("apart", "dialog .wrong:has-text('shop_media is on h2')");
    await shop.typed("fleet stack move shop h1");
    const planned = page.waitForResponse("**/stacks/shop/restore");
    await fromCard("Restore");
    await look("restore", "dialog li:has-text('shop_db: restored on h2')");
    // The lab's disk has room, so the next plan gets the words of a full one.
    const json = { ...await (await planned).json(), Overwrites: "keeping shop_db needs 3 GB" };
    await page.route("**/stacks/shop/restore", (route) => route.fulfill({ json }), { times: 1 });
    await fromCard("Restore");
    await look("overwrite", "dialog .wrong:has-text('needs 3 GB')");
    await page.getByLabel("Delete the present files").check();
    const sent = page.waitForRequest("**/stacks/shop/restore");
    await confirm();
    assert.equal((await sent).postDataJSON().Overwrite, true);
    await shop.foundMoment("one", counts);
    assert.deepEqual(complaints, []);
  }, { agentArgs: UI_ARGS });
  await Deno.remove(nas, { recursive: true });
});
