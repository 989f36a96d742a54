/** Accounts on a tablet, on a phone and without a mouse. This test needs no engine. */
import assert from "node:assert/strict";
import { bundleUi } from "@/scripts/bundle_ui.ts";
import { fromRoot } from "@/scripts/run.ts";
import { violations } from "./support/accessibility.ts";
import { everyAction, service, SHOTS, visitor } from "./support/account_actions.ts";
import { launchBrowser } from "./support/browser.ts";
import { openPage, pageWorld } from "./support/page_world.ts";

Deno.test.beforeAll(() => bundleUi(fromRoot("dist/ui")));

for (const width of [768, 390]) {
  Deno.test(`people can use their accounts at ${width} pixels`, async () => {
    const [browser, world] = [await launchBrowser(), await pageWorld()];
    try {
      await everyAction(browser, world, width);
    } finally {
      await browser.close();
      await world.close();
    }
  });
}

Deno.test("a maintainer can work with the keyboard alone", async () => {
  const world = await pageWorld();
  const browser = await launchBrowser();
  try {
    const id = (await service(world, "shop_web", "shop")).ID;
    await world.send("POST", "/fleet/users", {
      Name: "ann",
      Role: "maintainer",
      Password: "four random words",
    });
    const { page, complaints } = await visitor(browser, 1440, "dark");
    await page.goto(world.url);
    await page.waitForSelector("input[name=name]");
    await page.keyboard.press("Tab");
    await page.keyboard.type("ann");
    await page.keyboard.press("Tab");
    await page.keyboard.type("four random words");
    await page.screenshot({ path: `${SHOTS}/log-in-dark.png` });
    await page.keyboard.press("Enter");
    await page.waitForSelector("[data-link=live]");
    await openPage(page, world, `#/service/${id}`);
    assert.equal(await page.locator("button:has-text('Change…')").count(), 0);
    const focus = async (text: string) => {
      for (let i = 0; i < 60; i++) {
        await page.keyboard.press("Tab");
        const found = await page.evaluate(() => document.activeElement?.textContent ?? "");
        if (found.trim().startsWith(text)) return;
      }
      assert.fail(`no key leads to ${text}`);
    };
    await focus("Scale…");
    await page.keyboard.press("Enter");
    await page.waitForSelector("dialog[open]");
    await page.locator("dialog input").focus();
    await page.keyboard.press("Control+A");
    await page.keyboard.type("3");
    await focus("Scale");
    await page.keyboard.press("Enter");
    await page.waitForSelector("text=3 of 3 running");
    await focus("ann");
    await page.keyboard.press("Enter");
    await page.waitForSelector("h1:has-text('ann')");
    await focus("Create a token…");
    await page.keyboard.press("Enter");
    await page.waitForSelector("dialog[open]");
    await page.keyboard.press("Escape");
    await page.waitForSelector("dialog[open]", { state: "detached" });
    assert.deepEqual(await violations(page), []);
    await page.screenshot({ path: `${SHOTS}/account-dark.png` });
    await focus("Log out");
    await page.keyboard.press("Enter");
    await page.waitForSelector("text=You are not logged in");
    assert.deepEqual(complaints, []);
  } finally {
    await browser.close();
    await world.close();
  }
});
