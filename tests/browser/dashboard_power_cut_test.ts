/** The page follows a power cut of its own manager, until the app is back at home. */
import assert from "node:assert/strict";
import { fromRoot } from "@/scripts/run.ts";
import { powerOn } from "../lab/support/home_server/events.ts";
import { PROJECTS, withHomeServer } from "../lab/support/home_server/home_server.ts";
import { until } from "../support/until.ts";
import { violations } from "./support/accessibility.ts";
import { launchBrowser, newPage } from "./support/browser.ts";

const SHOTS = fromRoot("dist/screenshots");
const FOLDER = `${PROJECTS}/shop`;
const FILE = `
services:
  db:
    image: busybox:latest
    init: true
    restart: always
    volumes: ["db:/data"]
    command: [sh, -c, "echo start >>/data/starts; exec sleep 9999"]
volumes: { db: {} }
`;
/** The page needs this long to find another manager, and to be looked at. */
const FAILOVER = "100s";
const TIMEOUT_MS = 180_000;

Deno.test("the page follows a power cut of its manager, and brings the app home", async () => {
  await Deno.mkdir(SHOTS, { recursive: true });
  await withHomeServer("page-power", { hosts: 3 }, async (server) => {
    const h1 = server.host("h1");
    await server.form({ managers: 3 });
    const link = (await h1.sh("fleet ui enable -q")).trim();
    await h1.write(`${FOLDER}/compose.yaml`, FILE);
    await h1.sh("fleet up -d", { cwd: FOLDER });
    const said = await h1.sh(`fleet stack standby --failover ${FAILOVER} shop`);
    const [, spare, time] = /starts on (h[23]) by itself after (.*)/.exec(said) ??
      assert.fail(said);

    const browser = await launchBrowser(server.lab.host("h3").layout.namespace);
    try {
      const { page, complaints } = await newPage(
        await browser.newContext({ ignoreHTTPSErrors: true }),
      );
      page.setDefaultTimeout(TIMEOUT_MS);
      const see = (selector: string) => page.waitForSelector(selector);
      const open = (hash: string) => page.evaluate((hash) => void (location.hash = hash), hash);
      const confirm = async (label: string) => {
        await page.click(`dialog button:text-is('${label}')`);
        await page.waitForSelector("dialog[open]", { state: "detached" });
      };
      const shoot = async (name: string) => {
        for (const width of [390, 1280]) {
          await page.setViewportSize({ width, height: 1300 });
          await page.screenshot({ path: `${SHOTS}/power-cut-${name}-${width}.png` });
        }
      };
      const others = page.waitForResponse(/live\/elsewhere/);
      await page.goto(link);
      assert.equal((await (await others).json()).length, 2);

      // The card and the row of the status name the same time.
      await open("#/stack/shop");
      await see(`[data-standby=ready]:has(.tone-ok):has-text('after ${time}')`);
      await see(`[data-note]:has-text('runs on ${spare} after ${time}')`);

      await h1.labHost.crash();
      await page.waitForURL((url) => url.hostname !== new URL(link).hostname);
      await see(`[data-takeover]:has-text('shop starts from its standby on ${spare} within')`);
      await see("[data-standby]:has(.tone-busy):has-text('h1 is down, so no new copy is made')");
      await shoot("app");
      await open("#/");
      await see("[data-app=shop] [data-note]:has-text('starts from its standby')");
      assert.doesNotMatch(await page.innerText(".problems"), /machine…|lost for good/);
      await shoot("overview");
      await open("#/stack/shop/failover");
      await see(`dialog:has-text('shop starts on ${spare} from the copy of')`);
      await shoot("dialog");

      await open("#/stack/shop");
      await see("[data-note]:has-text('away since the loss of its home h1')");
      await see("[data-standby=ready]:has-text('without a majority of managers')");
      assert.doesNotMatch(await page.innerText("main"), /fewer than three|stack failover/i);
      assert.equal(await page.locator("text=Bring home…").count(), 0);
      assert.deepEqual(await violations(page), []);
      await shoot("away");
      await page.click(".problems >> text=Dismiss…");
      await confirm("Dismiss");
      await see("tr:has-text('shop') .badge:text-is('Running')");

      await open("#/");
      // The old data on h1 does not count.
      await see(".figure:has-text('Apps with data'):has-text('1 to back up')");

      await powerOn(h1);
      await see("[data-app=shop] >> text=Bring home…");
      await shoot("back");
      await page.click("[data-app=shop] >> text=Bring home…");
      await see("dialog .plan:has-text('h1')");
      await see("dialog :text('becomes the home of shop')");
      await confirm("Move");
      await until(
        "the app runs at home",
        async () => /^shop +running +h1 \(home\)/m.test(await h1.sh("fleet status")),
        TIMEOUT_MS,
      );
      await see("[data-note]:has-text('runs on')");
      const starts = await h1.sh("docker exec $(docker ps -qf name=shop) cat /data/starts");
      assert.match(starts, /^(start\n){3}$/, "the write on the standby has come home");
      // The page asks the other managers whether they answer.
      assert.deepEqual(complaints.filter((text) => !text.startsWith("foreign request")), []);
    } finally {
      await browser.close();
    }
  });
});
