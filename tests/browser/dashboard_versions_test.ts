/** From the notice of a pinned tag to a safe update, and on to `fleet up` in the folder. */
import assert from "node:assert/strict";
import { fromRoot } from "@/scripts/run.ts";
import { capture } from "@/src/adapters/lab_hosts/process.ts";
import { UI_ARGS } from "../lab/support/dashboard_attacks.ts";
import { BINARY, withFleetLab } from "../lab/support/fleet_lab.ts";
import { REGISTRY_SETTINGS } from "../lab/support/registry.ts";
import { UpdatedShop } from "../lab/support/updated_shop.ts";
import { violations } from "./support/accessibility.ts";
import { launchBrowser } from "./support/browser.ts";
import { link, logIn, open } from "./support/lab_dashboard.ts";

Deno.test("a pinned tag is updated safely from its card, and fleet up takes it into the file", async () => {
  await withFleetLab("ui-versions", 1, async (lab) => {
    await lab.form();
    await using shop = await UpdatedShop.start(lab, { data: "h1", tag: "1.0" });
    const file = `${shop.folder}/compose.yaml`;
    await Deno.chown(file, 1000, 1000);
    await Deno.chmod(file, 0o640);
    const written = await Deno.readTextFile(file);
    await shop.must("up");
    shop.visit();
    await shop.push("good", "1.1");
    await shop.push("crashes", "2.0");
    assert.match(await shop.must("stack outdated --refresh"), /app:1.1 .* fleet up --safe/);
    const browser = await launchBrowser(lab.host("h1").layout.namespace);
    await using _ = { [Symbol.asyncDispose]: () => browser.close() };
    const { page, complaints } = await logIn(await browser.newContext(), await link(lab));
    const look = async (name: string, selector: string) => {
      await page.waitForSelector(selector);
      await page.screenshot({
        path: fromRoot(`dist/screenshots/versions-${name}.png`),
        fullPage: true,
      });
      assert.deepEqual(await violations(page), []);
    };
    const deploy = async () => {
      await page.click("dialog[open] .buttons button:last-child");
      await look("editor", "[data-plan]:has-text('Checkpoint')");
      assert.ok(await page.isChecked("label:has-text('Safe update') input"));
      await page.click("button:text-is('Deploy')");
      await page.waitForSelector("[data-updating]");
    };

    await open(page, "#/");
    await look("notice", "[data-app=shop]:has-text('app: 1.1; 2.0 (major)')");
    await page.click("a[aria-label='Update shop']");
    await page.selectOption("dialog select", { label: "2.0 (major)" });
    await look("choice", "dialog:has-text('release notes')");
    await deploy();
    await look("undone", "[data-stack-updates]:has-text('2.0 (major, was undone)')");
    assert.deepEqual(await shop.serving(), { version: 1, lost: [], isMigrated: false });

    await page.click("[data-stack-updates] >> text=Take a new version…");
    await deploy();
    await page.waitForSelector("[data-stack-updates]:has-text('the new version works')");
    await page.waitForSelector("[data-record] tr:has-text('works'):has-text('answers at port')");
    await page.waitForSelector("dt:text-is('Result') + dd:not(:has-text('failed'))");
    await look("behind", `[data-behind]:has-text('${shop.folder}')`);

    const refused = await shop.fleet("up");
    assert.equal(refused.code, 1);
    assert.match(refused.stderr, /still name the older \S+app:1.0/);
    const onTerminal = await capture(
      ["sh", "-c", `echo y | script -qec '${BINARY} up' /dev/null`],
      { cwd: shop.folder, env: lab.host("h1").env(), timeoutMs: 180_000 },
    );
    assert.equal(onTerminal.code, 0, onTerminal.stdout);
    assert.match(onTerminal.stdout, /Write this into compose.yaml\?[^]* shop(_app)? is unchanged/);
    assert.equal(await Deno.readTextFile(file), written.replace("app:1.0", "app:1.1"));
    const { uid, mode } = await Deno.stat(file);
    assert.deepEqual([uid, mode! & 0o777], [1000, 0o640]);
    assert.deepEqual(await shop.serving(), { version: 2, lost: [], isMigrated: false });
    await page.waitForSelector("[data-behind]", { state: "detached" });

    const { ID } = await lab.get<{ ID: string }>("h1", "/services/shop_app");
    await open(page, `#/service/${ID}/change`);
    await page.fill("dialog label:has-text('Image') input", shop.image.replace(/1\.0$/, "2.0"));
    await look("service", "dialog label:has-text('Safe update') input:checked");
    await page.click("dialog[open] .buttons button:last-child");
    await page.waitForSelector("[aria-label=Warnings]:has-text('which was undone')");
    assert.deepEqual(complaints, []);
  }, { agentArgs: UI_ARGS, engineSettings: REGISTRY_SETTINGS });
});
