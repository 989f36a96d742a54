/** After a power cut, each app's best way out is a button that says what it loses. */
import assert from "node:assert/strict";
import { fromRoot } from "@/scripts/run.ts";
import { withFleetLab } from "../lab/support/fleet_lab.ts";
import { inContainer } from "../lab/support/in_container.ts";
import { until } from "../support/until.ts";
import { violations } from "./support/accessibility.ts";
import { launchBrowser, newPage } from "./support/browser.ts";

const SHOTS = fromRoot("dist/screenshots");
const APPS = ["moved", "copied", "saved", "bare"] as const;

Deno.test("the dashboard recovers each app of a lost node from its newest source", async (t) => {
  const nas = await Deno.makeTempDir({ prefix: "nas-" });
  await Deno.mkdir(SHOTS, { recursive: true });
  await withFleetLab("recovery", 2, async (lab) => {
    await lab.form({ managers: 1 });
    const fleet = (line: string) => lab.fleet("h1", ...line.split(" "));
    const run = async (app: string, command: string) => {
      const [{ host = "h1", id = "" } = {}] = await lab.containers(app);
      return (await inContainer(lab, { host, id }, command)).stdout.trim();
    };
    await fleet(`volume repository ${nas}/volumes`);
    for (const app of APPS) {
      const where = `node.hostname==${app === "moved" ? "h1" : "h2"}`;
      await fleet(
        `service create -q -d --no-resolve-image --name ${app} --stop-signal KILL --constraint ${where} --mount source=${app},target=/data busybox:latest sleep 100000`,
      );
      await lab.converged(app, 1);
      await run(app, "echo first >/data/word");
      await fleet(`service update -q --constraint-rm ${where} ${app}`);
    }
    await fleet("volume backup moved saved copied");
    for (const app of APPS) await run(app, "echo second >/data/word");
    await fleet("volume move moved h2");
    await fleet("volume update --copies 2 --failover 0 copied");
    await until("the copy is made, and the moved data is set aside", async () => {
      const listed = await fleet("volume ls");
      return /^copied .* h1 \(/m.test(listed) && /^moved@/m.test(listed);
    });
    const link = (await fleet("ui enable -q")).trim();
    await lab.host("h2").crash();

    await t.step("doctor advises the set-aside data, and not the older backup", async () => {
      await until("the advice", async () => {
        const { stdout } = await lab.try("h1", "doctor");
        return /fleet volume restore --node h1 moved@/.test(stdout);
      }, 120_000);
    });

    const browser = await launchBrowser(lab.host("h1").layout.namespace);
    try {
      const viewport = { width: 1440, height: 1100 };
      const context = await browser.newContext({ ignoreHTTPSErrors: true, viewport });
      const { page, complaints } = await newPage(context, new URL(link).hostname);
      page.setDefaultTimeout(60_000);
      await page.goto(link);
      const row = (app: string) => page.locator(`[data-recovery="service/${app}"]`);

      await t.step("each app has one button, also on the node's page and on a phone", async () => {
        for (const app of APPS) await row(app).waitFor();
        await page.screenshot({ path: `${SHOTS}/recovery.png` });
        assert.deepEqual(await violations(page), []);
        await page.click(".problems a.chip:text-is('h2')");
        await page.waitForSelector("h1:has-text('h2')");
        await page.setViewportSize({ width: 390, height: 900 });
        assert.equal(await page.locator("[data-recovery] .button").count(), APPS.length);
        await page.screenshot({ path: `${SHOTS}/recovery-390.png` });
        await page.setViewportSize(viewport);
      });

      for (
        const [app, label, loss, word] of [
          ["moved", "Restore set-aside data", "Loses what was written after", "second"],
          ["copied", "Fail over", "Loses what was written after", "second"],
          ["saved", "Restore the backup", "Loses what was written after", "first"],
          ["bare", "Start empty", "Loses all data of bare", "none"],
        ] as const
      ) {
        await t.step(`${app}: ${label}`, async () => {
          await page.evaluate(() => void (location.hash = "#/"));
          await row(app).getByText(label).click();
          await page.waitForSelector(`dialog[open]:has-text('${loss}') .plan`);
          await page.screenshot({ path: `${SHOTS}/recovery-${app}.png` });
          assert.deepEqual(await violations(page), []);
          await page.click(`dialog button:text-is('${label}')`);
          await page.waitForSelector("dialog[open]", { state: "detached" });
          await until(
            `${app} runs with the data`,
            async () => await run(app, "cat /data/word || echo none") === word,
          );
        });
      }
      assert.deepEqual(complaints, []);
    } finally {
      await browser.close();
    }
  });
  await Deno.remove(nas, { recursive: true });
});
