/**
 * The dashboard during problems with the cluster, the network or the session. This test needs no
 * engine.
 */
import assert from "node:assert/strict";
import { forced } from "@/src/model/services/service.ts";
import type { Page } from "playwright-core";
import { bundleUi } from "@/scripts/bundle_ui.ts";
import { fromRoot } from "@/scripts/run.ts";
import { violations } from "./support/accessibility.ts";
import { launchBrowser, newPage } from "./support/browser.ts";
import { submit } from "./support/forms.ts";
import { openPage, type PageWorld, pageWorld } from "./support/page_world.ts";

const SHOTS = fromRoot("dist/screenshots");
/** Enough tabs to exceed the browser's limit of six connections per server. */
const TABS = 9;

const service = (Name: string, more: Record<string, unknown> = {}) => ({
  Name,
  TaskTemplate: { ContainerSpec: { Image: "nginx:1.27" } },
  Mode: { Replicated: { Replicas: 2 } },
  ...more,
});

/**
 * Sets up four problems: a dead node, a paused update, a crash loop, and three services that are
 * unschedulable for the same reason.
 */
async function setFire(world: PageWorld): Promise<void> {
  for (const name of ["shop_web", "shop_api-gateway", "shop_database-primary"]) {
    await world.send("POST", "/services/create", service(name));
  }
  for (const name of ["search", "mail", "reports"]) {
    world.behave(name, () => ({
      waits: true,
      Err:
        "no suitable node (3 nodes have less than 64 GiB of free memory): insufficient resources on 3 nodes",
    }));
    await world.send("POST", "/services/create", service(name));
  }
  world.behave("worker", () => ({ State: "failed", Err: "task: non-zero exit (1)" }));
  world.say("worker", "reading the settings", "DATABASE_URL is not set");
  await world.send("POST", "/services/create", service("worker"));
  world.write((tx) => {
    const node = tx.get("node", "node3")!;
    tx.update("node", { ...node, Status: { State: "down", Message: "heartbeat failure" } });
    const web = tx.byName("service", "shop_web")!;
    const SpecVersion = { Index: (web.SpecVersion?.Index ?? 0) + 1 };
    const [old] = tx.tasksOfService(web.ID);
    tx.create("task", {
      ...old!,
      ID: "x",
      Spec: forced(web.Spec).TaskTemplate!,
      SpecVersion,
      DesiredState: "shutdown",
      Status: { ...old!.Status, State: "failed", Err: "task: non-zero exit (2)" },
    });
    tx.update("service", {
      ...web,
      PreviousSpec: web.Spec,
      Spec: forced(web.Spec),
      SpecVersion,
      UpdateStatus: { State: "paused", Message: "update paused due to failure of task x" },
    });
  });
}

Deno.test("the dashboard stays usable during problems", async (t) => {
  await bundleUi(fromRoot("dist/ui"));
  await Deno.mkdir(SHOTS, { recursive: true });
  const world = await pageWorld();
  const browser = await launchBrowser();
  try {
    const context = await browser.newContext({ viewport: { width: 1440, height: 900 } });
    const { page, complaints } = await newPage(context);
    page.setDefaultTimeout(60_000);
    const live = (page: Page) => page.waitForSelector("[data-link=live]");

    await t.step("a link pasted into a tab that is not logged in opens the page", async () => {
      await page.goto(world.url);
      await page.waitForSelector("text=You are not logged in");
      await page.evaluate((url) => void (location.href = url), world.link());
      await live(page);
      // After the session has ended, the same tab accepts a new link.
      await page.evaluate(async () => {
        const headers = { "x-fleet-csrf": localStorage.getItem("session")! };
        await fetch("/session", { method: "DELETE", headers });
      });
      await page.waitForSelector("text=Your session has ended");
      await page.evaluate((url) => void (location.href = url), world.link());
      await live(page);
    });

    await t.step("the page of an empty cluster links to the first steps", async () => {
      await openPage(page, world);
      await page.screenshot({ path: `${SHOTS}/empty.png` });
      await page.waitForSelector("a:has-text('Deploy an app')");
      await page.waitForSelector("a:has-text('Add a machine')");
      assert.equal(await page.locator(".problems").count(), 0);
    });

    await t.step("nine tabs get live updates and logs at the same time", async () => {
      const one = { Mode: { Replicated: { Replicas: 1 } } };
      await world.send("POST", "/services/create", service("web", one));
      world.say("web", "line 0");
      const id = world.store.byName("service", "web")!.ID;
      const tabs = await Promise.all(Array.from({ length: TABS }, async () => {
        const tab = await context.newPage();
        await tab.goto(`${world.url}/#/logs/service/${id}`);
        return tab;
      }));
      for (const tab of tabs) {
        await live(tab);
        await tab.waitForSelector(".log-line:has-text('line 0')");
      }
      world.say("web", "line for all");
      for (const tab of tabs) await tab.waitForSelector(".log-line:has-text('line for all')");
      for (const tab of tabs) await tab.close();
    });

    await t.step("after a cut, logs and events continue without gaps or repetitions", async () => {
      const id = world.store.byName("service", "web")!.ID;
      const events = await context.newPage();
      await openPage(events, world, "#/events");
      await openPage(page, world, `#/logs/service/${id}`);
      await page.waitForSelector("[data-following=reading]");
      world.network.cut();
      await page.waitForSelector("[data-following=lost]");
      await page.waitForSelector(".banner:has-text('lost')");
      assert.equal(await page.locator(".failure").count(), 0, "a cut is no error");
      world.say("web", "said during the cut");
      await world.send("POST", "/services/create", service("born-in-the-dark"));
      world.network.mend();
      await page.waitForSelector(".log-line:has-text('said during the cut')");
      await page.waitForSelector("[data-following=reading]");
      world.say("web", "and after it");
      await page.waitForSelector(".log-line:has-text('and after it')");
      const lines = await page.locator(".log-text").allTextContents();
      assert.equal(new Set(lines).size, lines.length, lines.join("\n"));
      await events.waitForSelector("td:has-text('born-in-the-dark')");
      await events.close();
    });

    await t.step("a followed log can be scrolled back, and continues at its end", async () => {
      world.say("web", ...Array.from({ length: 700 }, (_, i) => `old ${i}`));
      await page.waitForSelector(".log-line:has-text('old 699')");
      await page.hover(".log");
      await page.mouse.wheel(0, -1_000);
      await page.waitForSelector("[data-following=paused]");
      const top = () => page.evaluate(() => document.querySelector(".log")!.scrollTop);
      const before = await top();
      world.say("web", "new below");
      await page.waitForSelector("button:has-text('1 more')");
      assert.equal(await top(), before, "the lines stay where they are");
      await page.click("text=Show older lines");
      await page.waitForSelector(".log-line:has-text('old 1')");
      await page.click("button:has-text('1 more')");
      await page.waitForSelector(".log-line:has-text('new below')");
      await page.waitForSelector("[data-following=reading]");
    });

    await t.step("lines are found by text and time, and saved", async () => {
      const id = world.store.byName("service", "web")!.ID;
      await openPage(page, world, `#/logs/service/${id}?search=cut`);
      await page.waitForSelector("text=/^1 line;/");
      const [download] = await Promise.all([
        page.waitForEvent("download"),
        page.click("text=Download"),
      ]);
      assert.equal(download.suggestedFilename(), "web.log");
      const saved = await Deno.readTextFile(await download.path());
      assert.match(saved, /^\d{4}-\S+Z h\d \w+ said during the cut\n$/);
      await openPage(page, world, `#/logs/service/${id}?to=2001-01-01T00:00`);
      await page.waitForSelector("text=/^0 lines/");
      await page.fill("input[type=datetime-local] >> nth=1", "2101-01-01T00:00");
      await page.waitForSelector(".log-line:has-text('new below')");
    });

    await t.step("an empty field for replicas cannot be submitted", async () => {
      const id = world.store.byName("service", "web")!.ID;
      await openPage(page, world, `#/service/${id}`);
      await page.click("text=Scale…");
      await page.fill("dialog input", "");
      assert.ok(await page.locator("dialog button.primary").isDisabled());
      assert.match((await page.textContent("dialog"))!, /Enter a number/);
      await page.keyboard.press("Escape");
    });

    await t.step("each problem is shown once, nodes first, with its fix", async () => {
      await setFire(world);
      await openPage(page, world);
      await page.waitForSelector(".problems li:has-text('Tasks fail')");
      assert.equal(await page.locator(".last-lines").count(), 0, "the log is folded");
      await page.click(".problems li:has-text('Tasks fail') >> text=Details");
      await page.waitForSelector(".last-lines:has-text('DATABASE_URL')");
      const titles = await page.locator(".problems strong").allTextContents();
      assert.deepEqual(titles, [
        "Machine does not answer",
        "Tasks wait for a machine",
        "Tasks fail",
        "The new version fails",
      ]);
      await page.click(".problems li:has-text('Tasks wait') >> text=Details");
      assert.equal(await page.locator(".problems >> text=insufficient resources").count(), 1);
      await page.click(".problems >> text=Roll back…");
      await page.waitForSelector("dialog[open]:has-text('shop_web')");
      await page.keyboard.press("Escape");
    });

    await t.step("nothing is cut off or broken on a phone, and all is accessible", async () => {
      await page.setViewportSize({ width: 390, height: 860 });
      await page.emulateMedia({ colorScheme: "dark" });
      for (const hash of ["#/", "#/services"]) {
        await openPage(page, world, hash);
        assert.deepEqual(await violations(page), [], hash);
      }
      // On a phone, the count of running tasks must fit within the viewport.
      const row = page.locator("tr", { hasText: "shop_database-primary" });
      const box = await row.locator(".bar-label").boundingBox();
      assert.ok(box && box.x + box.width <= 390, JSON.stringify(box));
      await page.setViewportSize({ width: 1440, height: 900 });
    });

    await t.step("a read-only session is marked as read-only, and offers no changes", async () => {
      const watcher = await newPage(await browser.newContext());
      await watcher.page.goto(world.link("read-only"));
      await watcher.page.waitForSelector(".top >> text=read-only");
      await watcher.page.waitForSelector(".problems");
      assert.equal(await watcher.page.locator("text=Roll back…").count(), 0);
      await watcher.page.context().close();
    });
    assert.deepEqual(complaints, []);
  } finally {
    await browser.close();
    await world.close();
  }
});

Deno.test("tasks of nodes out of view are drawn soon", async () => {
  await bundleUi(fromRoot("dist/ui"));
  const nodes = Array.from({ length: 60 }, (_, i) => `h${i + 1}`);
  const world = await pageWorld({ nodes });
  const browser = await launchBrowser();
  try {
    await world.send("POST", "/services/create", service("web", { Mode: { Global: {} } }));
    const { page, complaints } = await newPage(await browser.newContext());
    page.setDefaultTimeout(60_000);
    await page.goto(`${world.link()}/topology`);
    await page.waitForFunction(() => document.querySelectorAll(".box").length === 60);
    world.write((tx) => {
      for (const task of [...tx.all("task")]) {
        tx.update("task", { ...task, Status: { ...task.Status, State: "preparing" } });
      }
    });
    await page.waitForFunction(() =>
      document.querySelectorAll(".box[data-state=preparing]").length === 60
    );
    assert.equal(await page.evaluate(() => scrollY), 0);
    assert.deepEqual(complaints, []);
  } finally {
    await browser.close();
    await world.close();
  }
});

Deno.test("only a new schedule has keep rules preselected, and one without any says what that means", async () => {
  await bundleUi(fromRoot("dist/ui"));
  const world = await pageWorld();
  const browser = await launchBrowser();
  try {
    world.write((tx) => {
      const [cluster] = tx.all("cluster");
      const CreatedAt = new Date().toISOString();
      const BackupRepository = { URL: "/nas", Password: "password", Env: {}, CreatedAt };
      tx.update("cluster", { ...cluster!, BackupRepository });
      tx.create("volume", { ID: "notes", Places: [] });
    });
    const { page } = await newPage(await browser.newContext());
    page.setDefaultTimeout(60_000);
    await page.goto(`${world.link()}/volumes/backups/all/notes`);
    await page.click("text=Schedule…");
    await submit(page);
    const { Keep } = world.store.get("volume", "notes")!.BackupPlan!;
    assert.deepEqual(Keep, { Daily: 7, Weekly: 5, Monthly: 12 });

    await page.waitForSelector("dd:text('7 daily, 5 weekly, 12 monthly')");
    await page.click("text=Schedule…");
    await submit(page, { Daily: "", Weekly: "", Monthly: "" });
    await page.waitForSelector("dd:has-text('no backup is ever removed')");
    await page.click("text=Schedule…");
    await page.waitForSelector("dialog :text('no backup is ever removed')");
    assert.equal(await page.getByLabel("Daily").inputValue(), "");
  } finally {
    await browser.close();
    await world.close();
  }
});
