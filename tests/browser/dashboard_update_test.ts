/** From the notice of a newer image to an update that undoes itself, on a real engine. */
import assert from "node:assert/strict";
import { fromRoot } from "@/scripts/run.ts";
import { UI_ARGS } from "../lab/support/dashboard_attacks.ts";
import { withFleetLab } from "../lab/support/fleet_lab.ts";
import { REGISTRY_SETTINGS } from "../lab/support/registry.ts";
import { UpdatedShop } from "../lab/support/updated_shop.ts";
import { until } from "../support/until.ts";
import { violations } from "./support/accessibility.ts";
import { launchBrowser } from "./support/browser.ts";
import { link, logIn, open } from "./support/lab_dashboard.ts";

Deno.test("an app's card names a newer image, and its update is undone with one message", async () => {
  await withFleetLab("ui-update", 1, async (lab) => {
    await lab.form();
    await using shop = await UpdatedShop.start(lab, { data: "h1" });
    await shop.must("up");
    shop.visit();
    const messages: { title: string; message: string }[] = [];
    const hostname = lab.lab.layout.gateway;
    await using server = Deno.serve({ hostname, port: 0, onListen() {} }, async (request) => {
      messages.push(await request.json());
      return new Response("OK");
    });
    await shop.must(`notify add ntfy http://${hostname}:${server.addr.port}/alerts`);
    await shop.push("crashes");
    await shop.must("stack outdated --refresh");
    const browser = await launchBrowser(lab.host("h1").layout.namespace);
    await using _ = { [Symbol.asyncDispose]: () => browser.close() };
    const { page, complaints } = await logIn(await browser.newContext(), await link(lab));
    const look = async (name: string, selector: string) => {
      await page.waitForSelector(selector);
      await page.screenshot({
        path: fromRoot(`dist/screenshots/update-${name}.png`),
        fullPage: true,
      });
      assert.deepEqual(await violations(page), []);
    };

    await open(page, "#/");
    await look("notice", "[data-app=shop]:has-text('app: new image')");
    await page.click("a[aria-label='Update shop']");
    await look("plan", "dialog li:has-text('Checkpoint')");
    await page.click("dialog[open] .buttons button:last-child");
    await look("trial", "[data-updating]:has-text('Trying the new version')");
    await page.waitForSelector("[data-stack-updates]:has-text('the update was undone')");
    assert.deepEqual(await shop.serving(), { version: 1, lost: [], isMigrated: false });
    await page.click("[data-stack-updates] summary:has-text('Its last lines')");
    await look("undone", "[data-stack-updates] pre:has-text('cannot start with')");
    await page.click("[data-stack-updates] >> text=Settings…");
    await page.fill("dialog input[placeholder]", "0 4 * * 0");
    await look("settings", "dialog[open]");
    await page.click("dialog[open] .buttons button:last-child");
    await page.waitForSelector("[data-stack-updates]:has-text('0 4 * * 0')");

    const ofShop = () => messages.filter(({ title }) => title.includes("shop"));
    await until("the message", () => ofShop().length > 0);
    assert.equal(ofShop().length, 1);
    assert.match(ofShop()[0]!.message, /was undone[^]*cannot start with/);
    assert.doesNotMatch(ofShop()[0]!.message, /hunter2/);
    assert.deepEqual(complaints, []);
  }, { agentArgs: UI_ARGS, engineSettings: REGISTRY_SETTINGS });
});
