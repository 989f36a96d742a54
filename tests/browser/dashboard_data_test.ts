/** An owner looks after an app's data and domains in the browser, on two real machines. */
import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { fromRoot } from "@/scripts/run.ts";
import { bytes } from "@/ui/format.ts";
import { UI_ARGS } from "../lab/support/dashboard_attacks.ts";
import { HOME } from "../lab/support/home_server/folders.ts";
import type { HomeHost } from "../lab/support/home_server/home_host.ts";
import { withHomeServer } from "../lab/support/home_server/home_server.ts";
import { loadProxyImage } from "../lab/support/proxy_image.ts";
import { quickRepository } from "../support/quick_repository.ts";
import { until } from "../support/until.ts";
import { violations } from "./support/accessibility.ts";
import { launchBrowser } from "./support/browser.ts";
import { submit } from "./support/forms.ts";
import { link, logIn, open } from "./support/lab_dashboard.ts";

const cwd = `${HOME}/shop`;
const PASSWORD = "a long pa$$word";
const MIB = 2 ** 20;
const TIMEOUT_MS = 60_000;
const WEB = {
  image: "busybox:latest",
  command: ["sh", "-c", "seq 30000; exec httpd -f -p 80 -h /www"],
  stop_signal: "KILL",
  volumes: ["./www:/www", "files:/files"],
  "x-domains": ["shop.lan"],
};

Deno.test("the dashboard shows what an app's data takes, and its buttons finish the job", (t) =>
  withHomeServer("ui-data", { hosts: 2, agentArgs: UI_ARGS }, async (server) => {
    await Promise.all([server.form(), loadProxyImage(server.lab.lab.hosts)]);
    const h1 = server.host("h1");
    const repository = `${h1.labHost.layout.folder}/repository`;
    await quickRepository(repository, "a-long-password");
    await h1.writeProject(cwd, { services: { web: WEB }, volumes: { files: {} } });
    await h1.sh(
      `mkdir www; echo saved >www/index.html; head -c 8M /dev/urandom >www/film
      echo a-long-password >../password; fleet up
      fleet volume repository --password-file ../password ${repository}
      fleet stack backup --schedule '0 3 29 2 *' shop; fleet stack backup shop`,
      { cwd },
    );
    const browser = await launchBrowser(h1.labHost.layout.namespace);
    await using _ = { [Symbol.asyncDispose]: () => browser.close() };
    const { page, complaints } = await logIn(await browser.newContext(), await link(server.lab));
    page.setDefaultTimeout(TIMEOUT_MS);
    for (const [name, step] of Object.entries(STEPS)) {
      if (await t.step(name, () => step(page, h1))) continue;
      console.log(await page.innerText("body"), complaints);
      await page.keyboard.press("Escape");
    }
    assert.deepEqual(complaints, []);
  }));

const STEPS: Record<string, (page: Page, h1: HomeHost) => Promise<void>> = {
  "a volume's page has the schedule and the size of its app's backups": showBackups,
  "a file that was put back gives way to the former one": bringBack,
  "a domain gets a login, another name, and goes": changeDomain,
  "the page and fleet stats say what fills the disks": showDiskUse,
  "the app and a backup are cloned, and a clone goes with its data": cloneApp,
  "a removed app that is restored has a last backup": restoreRemoved,
};

async function showBackups(page: Page): Promise<void> {
  await open(page, "#/volumes/backups/all/shop_files");
  await look(page, "backups", "dd:text('0 3 29 2 * (UTC), with the app shop')");
  assert.match(await fact(page, "Kept"), /^7 daily, 5 weekly, 12 monthly/);
  assert.match(await fact(page, "Last backup"), /complete, with all data of shop, 8[\d.]* MiB/);
}

async function bringBack(page: Page, h1: HomeHost): Promise<void> {
  const text = () => Deno.readTextFile(h1.path(`${cwd}/www/index.html`));
  await h1.sh("echo edited >www/index.html; head -c 4M /dev/urandom >www/film", { cwd });
  await open(page, "#/stack/shop/files");
  await page.getByLabel("Open ./www").click();
  const putBack = async (name: string) => {
    await page.getByLabel(`Put back ${name}`).click();
    await page.getByRole("button", { name: "Put back", exact: true }).click();
    await page.waitForSelector("dialog p:has-text('1 file replaced')");
  };
  await putBack("film");
  await look(page, "put-back", "text=Bring back the former files");
  await page.click("text=Bring back the former files");
  await page.waitForSelector("dialog p:has-text('www@')");
  assert.equal((await Deno.stat(h1.path(`${cwd}/www/film`))).size, 4 * MIB);
  await page.click("text=Back to the files");
  await putBack("index.html");
  assert.equal(await text(), "saved\n");
  await page.keyboard.press("Escape");

  await open(page, "#/volumes");
  const newest = page.locator("[data-app=shop] [data-aside]").first();
  await newest.locator("summary").click();
  await newest.getByText("Bring back…").last().click();
  await look(page, "bring-back", "dialog p:has-text('Would restore')");
  await submit(page);
  assert.equal(await text(), "edited\n");
}

async function changeDomain(page: Page, h1: HomeHost): Promise<void> {
  const answers = (name: string, status: number, login: readonly string[] = []) =>
    until(`${name} answers with ${status}`, async () => {
      const { address } = h1.labHost;
      const curl = ["curl", "-sk", "--noproxy", "*", "-m", "5", "-w", "%{http_code}", ...login];
      const site = ["--resolve", `${name}:443:${address}`, `https://${name}/`];
      return (await h1.labHost.exec([...curl, ...site])).stdout.endsWith(String(status));
    }, TIMEOUT_MS);
  const deploy = async (version: number) => {
    await page.waitForSelector("[data-plan]:has-text('shop_web')");
    await page.click("button:text-is('Deploy')");
    await page.waitForSelector(`tr:has-text('${version} (now)'):has-text('converged')`);
    await open(page, "#/domains");
  };
  await open(page, "#/domains");
  await look(page, "domains", "text=Change… shop.lan");
  await page.click("text=Change… shop.lan");
  await assert.rejects(submit(page, { Name: "my shop.lan" }), /not a name that browsers can open/);
  await page.check("text=Ask visitors for a name and a password");
  const login = { Name: "store.lan", "Login name": "ann", Password: "short" };
  await assert.rejects(submit(page, login), /password of 8 to 64/);
  await look(page, "domain", "dialog .failure");
  await submit(page, { Password: PASSWORD });
  assert.doesNotMatch(await page.evaluate(() => JSON.stringify(sessionStorage)), /a long pa/);
  await deploy(2);
  await answers("store.lan", 401);
  await answers("store.lan", 200, ["-u", `ann:${PASSWORD}`]);

  await page.click("text=Change… store.lan");
  await page.uncheck("text=Ask visitors for a name and a password");
  await submit(page);
  await deploy(3);
  await answers("store.lan", 200);

  await page.click("text=Remove… store.lan");
  await look(page, "remove-domain", "dialog[open]");
  await submit(page);
  await deploy(4);
  assert.doesNotMatch(await h1.sh("fleet domain ls"), /store\.lan/);
}

async function showDiskUse(page: Page, h1: HomeHost): Promise<void> {
  await h1.sh("fleet exec web sh -c 'head -c 2097152 /dev/urandom >/files/a' </dev/null", { cwd });
  await h1.sh("fleet volume update --copies 2 shop_files");
  let shop: Record<string, number> = {};
  await until("the copy is made", async () => {
    const rows = (await h1.sh("fleet stats --format json")).split("\n");
    shop = JSON.parse(rows.find((row) => row.includes('"App":"shop"'))!);
    return shop.CopiesBytes! > 0;
  }, TIMEOUT_MS);
  const sizes = ["Data", "Copies", "OldData", "Images", "Logs"].map((kind) =>
    shop[`${kind}Bytes`]!
  );
  const [data, copies, oldData, images, logs] = sizes.map((size) => Math.floor(size / MIB));
  // The folder is copied with the volume. Both films were set aside.
  assert.deepEqual([data, copies, oldData], [6, 6, 12]);
  assert.ok(images! >= 1 && logs! >= 1, sizes.join());
  assert.equal(shop.DiskBytes, sizes.reduce((a, b) => a + b));

  await open(page, "#/stack/shop");
  await page.click("text=Measure again");
  await look(page, "disk", `[data-disk-use] dd:text-is('${bytes(shop.CopiesBytes!)}')`);
  assert.equal(await fact(page, "Sum"), bytes(shop.DiskBytes!));
  await open(page, "#/nodes");
  await page.click("main a:text-is('h1')");
  await look(page, "machine", `[data-disk-use] dd:text-is('${bytes(shop.OldDataBytes!)}')`);
}

async function cloneApp(page: Page, h1: HomeHost): Promise<void> {
  const clone = async (name: string) => {
    await page.getByLabel("Name of the clone").fill(name);
    await page.waitForSelector("dialog .plan:has-text('copied to')");
    await look(page, `clone-${name}`, "dialog[open]");
    await page.click("dialog button:text-is('Clone')");
    await page.waitForSelector(`h1:has-text('${name}')`);
    await page.waitForSelector(`tr:has-text('${name}_web'):has-text('1 of 1')`);
    return await h1.sh(`fleet exec ${name}_web cat /www/index.html </dev/null`);
  };
  await open(page, "#/stack/shop");
  await page.click("text=Clone…");
  await page.getByLabel("Name of the clone").fill("shop");
  await page.waitForSelector("dialog .failure");
  assert.match(await clone("shop-now"), /^edited/);
  await look(page, "clone", "[data-note]:has-text('sealed clone of shop')");
  assert.doesNotMatch(await page.innerText("main"), /Clone…|Back up…|Standby/);
  await open(page, "#/volumes/backups/all/shop_files");
  await page.click("text=Clone…");
  assert.match(await clone("shop-then"), /^saved/);
  await open(page, "#/stacks");
  await look(page, "apps", "td:has-text('clone of shop')");
  await page.waitForSelector("tr:has-text('shop-then') td:nth-child(7):has-text('MiB')");
  await open(page, "#/volumes");
  await page.waitForSelector("[data-app=shop-now]:has-text('A clone has no backups')");
  await page.waitForSelector("text=Every app with data has a schedule");

  for (const name of ["shop-now", "shop-then"]) {
    await open(page, `#/stack/${name}`);
    await page.waitForSelector("[data-note]:has-text('clone of shop')");
    await page.click(".page-head >> text=Remove…");
    await submit(page);
  }
  const isGone = async () => !/shop-/.test(await h1.sh("fleet volume ls; fleet stack ls"));
  await until("nothing of the clones is left", isGone, TIMEOUT_MS);
}

async function restoreRemoved(page: Page, h1: HomeHost): Promise<void> {
  await h1.sh("fleet stack rm --volumes --yes shop; fleet stack restore --yes shop");
  await open(page, "#/volumes");
  await look(page, "restored", "[data-app=shop] dt:text('Last backup') + dd:has-text('ago')");
  assert.doesNotMatch(await page.innerText("[data-app=shop]"), /never/);
}

const fact = (page: Page, name: string) => page.innerText(`dt:text-is('${name}') + dd`);

/** Checks the page's accessibility, and leaves a picture of it at each width. */
async function look(page: Page, name: string, selector: string): Promise<void> {
  for (const width of [390, 1280]) {
    await page.setViewportSize({ width, height: 844 });
    await page.locator(selector).first().scrollIntoViewIfNeeded();
    await page.screenshot({ path: fromRoot(`dist/screenshots/data-${name}-${width}.png`) });
  }
  assert.deepEqual(await violations(page), [], name);
}
