/** The overview, actions on whole stacks, and the layout of all pages. This test needs no engine. */
import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { bundleUi } from "@/scripts/bundle_ui.ts";
import { fromRoot } from "@/scripts/run.ts";
import { ALL_STACKS, NEVER } from "@/src/features/backups/records/model/stack_backup.ts";
import { noteEdit } from "@/src/features/stacks/versions/core/edits.ts";
import { advance } from "@/src/features/stacks/deploy/core/deployment_step.ts";
import { draftKeyOf } from "@/ui/draft.ts";
import { violations } from "./support/accessibility.ts";
import { launchBrowser, newPage } from "./support/browser.ts";
import { openLoaded, pageWorld } from "./support/page_world.ts";
import {
  breakSamples,
  deploySamples,
  LONG_APP,
  occupySamples,
  samplePages,
} from "./support/sample_cluster.ts";
import { storeJob } from "@/src/features/backups/jobs/core/job_records.ts";

const offScreen = (page: Page) =>
  page.locator("button, a.button, .badge, .card").evaluateAll((all) =>
    all.filter((one) => one.getBoundingClientRect().right > innerWidth).map((one) =>
      `off the screen: ${one.textContent}`
    )
  );

/** The actions of a table that scrolls cover its columns. */
const scrolling = (page: Page) =>
  page.locator(".table-scroll:visible").evaluateAll((all) =>
    all.filter((one) => one.scrollWidth > one.clientWidth).map((one) => `scrolls: ${one.ariaLabel}`)
  );

Deno.test("the dashboard shows apps truthfully, at every width", async (t) => {
  await bundleUi(fromRoot("dist/ui"));
  const world = await pageWorld();
  const browser = await launchBrowser();
  try {
    await deploySamples(world);
    const { page, complaints } = await newPage(await browser.newContext());
    page.setDefaultTimeout(60_000);
    await page.goto(world.link());
    const see = (selector: string) => page.waitForSelector(selector);
    const specs = () =>
      ["web", "db"].map((name) => world.store.byName("service", `wiki_${name}`)!.Spec);
    const replicas = () => specs().map(({ Mode }) => Mode?.Replicated?.Replicas);
    const confirm = () => page.click("dialog[open] .buttons button:last-child");
    const closed = () => page.waitForSelector("dialog", { state: "detached" });

    await t.step("an app has its state, links, deployment and backup", async () => {
      await see(".health .tone-ok");
      await see("[data-app=shop].tone-ok:has-text('version 1'):has(.dot:has-text('2 h ago'))");
      await see("[data-app=shop] a[href='https://shop.example.com']");
      await see("[data-app=metrics] a[href='http://10.0.0.1:3000']");
      assert.equal(await page.locator("a[href$=':2222'], [data-app=fleet-proxy]").count(), 0);
    });

    await t.step("a whole stack is stopped and started", async () => {
      for (const [action, expected] of [["Stop", [0, 0]], ["Start", [2, 1]]] as const) {
        if (action === "Start") await openLoaded(page, world, "#/stack/wiki");
        await page.click(`a[aria-label='${action} wiki']`);
        await confirm();
        await closed();
        assert.deepEqual(replicas(), expected);
      }
    });

    await t.step("a new app cannot take the name of one that runs or is down", async () => {
      await openLoaded(page, world, "#/stacks/new");
      await page.fill(".cm-content", "services: {web: {image: other}}");
      for (const name of ["shop", "archive"]) {
        await page.fill("input[placeholder=shop]", name);
        await see(`.failure:has-text('${name} exists already')`);
        assert.ok(await page.isDisabled("button:text-is('Deploy')"));
      }
      await page.click("a:text-is('Cancel')");
    });

    await t.step("apps that a person has stopped or taken down are folded away", async () => {
      await openLoaded(page, world, "#/");
      await see("[data-resting] summary:has-text('2 apps')");
      assert.equal(await page.locator(".app:is([data-app=games], [data-app=archive])").count(), 0);
      assert.ok(await page.isHidden("[data-app=games]"));
      await page.click("[data-resting] summary");
      await see("[data-app=games]:has-text('Stopped') a[aria-label='Start games']");
      await see("[data-app=archive]:has-text('Taken down') a[aria-label='Deploy archive']");
      assert.deepEqual(await violations(page), []);
    });

    await t.step("the menu has seven entries, and each address has its entry and tab", async () => {
      assert.equal(await page.locator("#menu li").count(), 7);
      await openLoaded(page, world, "#/audit");
      await see("#menu [aria-current]:text-is('Activity')");
      await see(".tabs [aria-current]:text-is('Audit')");
      await page.click(".tabs >> text=History");
      await see("h1:text-is('History')");
      await openLoaded(page, world, "#/");
    });

    await t.step("a second try restarts only the service that has failed", async () => {
      // The leader restarts the first service, and seems to fail at the second.
      await page.route("**/fleet/operations", async (route) => {
        const { Kind, Services: [{ ID }] } = route.request().postDataJSON();
        await route.fetch({ postData: { Kind, Services: [{ ID }] } });
        const Services = [{ ID, State: "done" }, { State: "failed", Reason: "it does not start" }];
        await route.fulfill({ json: { Result: "failed", Services } });
      }, { times: 1 });
      await page.click("a[aria-label='Restart wiki']");
      // Click again the moment the failure shows, before any update redraws the page.
      const failure = await page.locator("dialog[open]").evaluate((dialog) =>
        new Promise((resolve) => {
          const button = dialog.querySelector<HTMLButtonElement>(".buttons button:last-child")!;
          new MutationObserver((_, observer) => {
            const text = dialog.querySelector(".failure")?.textContent;
            if (!text || button.disabled) return;
            observer.disconnect();
            button.click();
            resolve(text);
          }).observe(dialog, { childList: true, subtree: true, attributes: true });
          button.click();
        })
      );
      assert.match(String(failure), /it does not start/);
      await closed();
      assert.deepEqual(specs().map(({ TaskTemplate }) => TaskTemplate?.ForceUpdate), [1, 1]);
    });

    await t.step("a restart outlasts a lost request, and happens once", async () => {
      let lost = 0;
      await page.route("**/fleet/operations/*", (route) => (lost++, route.abort()), { times: 1 });
      await openLoaded(page, world, "#/stack/wiki/restart");
      await confirm();
      await closed();
      assert.equal(lost, 1);
      assert.deepEqual(specs().map(({ TaskTemplate }) => TaskTemplate?.ForceUpdate), [2, 2]);
    });

    await t.step("a retry after a lost answer restarts nothing again", async () => {
      await page.route("**/fleet/operations", async (route) => {
        await route.fetch();
        await route.abort();
      }, { times: 1 });
      await openLoaded(page, world, "#/stack/wiki/restart");
      await confirm();
      await see("dialog .failure:has-text('connection was lost')");
      await confirm();
      await closed();
      assert.deepEqual(specs().map(({ TaskTemplate }) => TaskTemplate?.ForceUpdate), [3, 3]);
    });

    await t.step("the audit log tells the actions apart, and has its older entries", async () => {
      const wiki = [...world.store.all("audit")].find(({ Changes }) => Changes === "stop")!;
      const ids = Array.from({ length: 300 }, (_, i) => `later${i}`);
      world.write((tx) => ids.forEach((ID) => tx.create("audit", { ...wiki, ID, Changes: "" })));
      await openLoaded(page, world, "#/audit");
      await page.click("text=Show older entries");
      for (const word of ["stop", "start", "restart"]) {
        await see(`tr:has-text('wiki_web') .soft:text-is('${word}')`);
      }
      world.write((tx) => ids.forEach((ID) => tx.remove("audit", ID)));
    });

    await t.step("a search finds a line far beyond those on the page", async () => {
      world.say("wiki_db", "a rare line", ...Array<string>(6_000).fill("a usual line"));
      await openLoaded(page, world, "#/logs/stack/wiki");
      await see(".log-line:has-text('a usual line')");
      await page.fill("main input[type=search]", "rare");
      await see(".log-line:has-text('a rare line')");
    });

    await t.step("the log of a stack follows all of its services", async () => {
      await openLoaded(page, world, "#/logs/stack/shop");
      await see(".log-line:has-text('shop_web'):has-text('basket')");
      world.say("shop_db", "checkpoint");
      await see(".log-line:last-child:has-text('shop_db'):has-text('checkpoint')");
    });

    const deploy = () => page.click("button:text-is('Deploy')");
    const notes = () => world.store.byName("service", "notes_web")!;
    const override = "services:\n  web:\n    x-domains: [notes.lan:80]\n";
    const up = (tag: string) =>
      world.send("POST", "/fleet/stacks/notes/deploy", {
        File: `services:\n  web: # mine\n    image: notes:${tag}\n    env_file: web.env\n` +
          "    environment: [PASSWORD=$PASSWORD]\n",
        Project: {
          Variables: [{ Name: "PASSWORD", Value: "tulip" }],
          Files: [{ Name: "web.env", Value: "MODE=fast" }, { Name: "more.yaml", Value: override }],
        },
        Folder: { Path: "/srv/notes", Home: "/root", Paths: [], Overrides: ["more.yaml"] },
      });

    await t.step("a domain is added to the files of fleet up, which stay apart", async () => {
      await up("1");
      await openLoaded(page, world, "#/stack/notes");
      await see("tr:has-text('1 (now)')");
      await openLoaded(page, world, "#/domains");
      await page.click("text=Add a domain…");
      await page.selectOption("dialog select", { label: "notes_web" });
      await page.fill("dialog input >> nth=0", "more.lan:80");
      await confirm();
      await see("[data-plan]:has-text('more.lan')");
      await see(".cm-content:has-text('# mine'):has-text('=$PASSWORD')");
      await see("p:has-text('more.yaml below is merged over this text')");
      await deploy();
      await see("tr:has-text('2 (now)')");
      const { Labels, TaskTemplate } = notes().Spec;
      assert.equal(Labels?.["fleet.domain"], "notes.lan:80 more.lan:80");
      assert.deepEqual(TaskTemplate?.ContainerSpec?.Env, ["MODE=fast", "PASSWORD=tulip"]);
    });

    await t.step("a domain goes to the file although the page's list lacks the stack", async () => {
      await page.route("**/api/fleet/stacks", (route) => route.fulfill({ json: [] }));
      await openLoaded(page, world, "#/domains");
      await page.reload();
      await page.click("text=Add a domain…");
      await page.selectOption("dialog select", { label: "notes_web" });
      await page.fill("dialog input >> nth=0", "late.lan:80");
      await page.unroute("**/api/fleet/stacks");
      await confirm();
      await closed();
      assert.doesNotMatch(notes().Spec.Labels!["fleet.domain"]!, /late.lan/);
      await page.reload();
      await see("[data-plan]:has-text('late.lan')");
      await openLoaded(page, world, "#/domains");
      await page.evaluate((key) => sessionStorage.removeItem(key), draftKeyOf("notes", ""));
    });

    await t.step("the protection that a removed app has left is ended by name", async () => {
      const ID = "gone.example.com/admin";
      const row = { Host: "gone.example.com", Path: "/admin", Stack: "gone", Service: "gone_web" };
      world.write((tx) => void tx.create("protection", { ID, ...row, Allow: ["private"] }));
      await openLoaded(page, world, "#/domains");
      await page.click("tr:has-text('nothing (was gone_web)') >> text=End protection…");
      await see(`dialog[open]:has-text('${ID}')`);
      await confirm();
      await closed();
      assert.equal(world.store.get("protection", ID), undefined);
    });

    await t.step("a deployment shows its trouble, and is cancelled", async () => {
      await openLoaded(page, world, "#/stack/notes");
      world.behave("notes_web", () => ({ State: "failed", Err: "task: non-zero exit (1)" }));
      await up("broken");
      world.write((tx) => void advance(tx, "notes.3"));
      await see("[data-record]:has-text('3: deploying') tr:has-text('non-zero exit')");
      await see("[data-record] p:has-text('this deployment undoes that')");
      assert.deepEqual(await violations(page), []);
      const job = {
        ID: "j",
        Kind: "restore",
        Phase: "stop",
        Parts: [{ Name: "notes_old", NodeID: "node1", Slots: [] }],
        Author: "",
        StartedAt: "",
        Replacing: true,
      } as const;
      const Places = [{
        NodeID: "node1",
        Users: [{ Slot: "notes_old.1", At: "", Stack: "notes" }],
      }];
      world.write((tx) => {
        tx.create("volume", { ID: "notes_old", Places });
        storeJob(tx, job, job.Parts);
      });
      await see("[data-job]:has-text('restore of notes_old')");
      await page.click("text=Cancel the deployment…");
      await see("dialog[open]:has-text('The deployment of notes ends')");
      await confirm();
      await see(
        "dialog[open]:has-text('Cancelled the deployment'):has-text('notes_old continues')",
      );
      await page.keyboard.press("Escape");
      await closed();
      world.write((tx) => {
        tx.remove("job", job.ID);
        tx.remove("volume", "notes_old");
      });
      await see("[data-record] h2:has-text('3: cancelled')");
    });

    await t.step("the overview rolls a stack back to the last version that worked", async () => {
      await up("broken-too");
      world.write((tx) => void advance(tx, "notes.4"));
      await openLoaded(page, world, `#/service/${notes().ID}/rollback`);
      await see("dialog .wrong:has-text('have failed too')");
      await openLoaded(page, world, "#/");
      await page.click(".problems a[href^='#/stack/']:text('Roll back…')");
      await see("[data-plan]:has-text('notes:1')");
      world.behave("notes_web", () => ({}));
      await deploy();
      await see("tr:has-text('5 (now)')");
      assert.equal(notes().Spec.TaskTemplate?.ContainerSpec?.Image, "notes:1");
    });

    await t.step("a stop and a start leave no difference from the file", async () => {
      for (const action of ["Stop", "Start"]) {
        await page.click(`a[aria-label='${action} notes']`);
        await confirm();
        await closed();
      }
      await page.reload();
      await see("tr:has-text('5 (now)')");
      assert.equal(await page.locator("[data-differences]").count(), 0);
    });

    await t.step("a stack says that it differs from its file, and so does the plan", async () => {
      const before = notes();
      const { ID, Version, Spec } = before;
      const scaled = { ...Spec, Mode: { Replicated: { Replicas: 2 } } };
      await world.send("POST", `/services/${ID}/update?version=${Version.Index}`, scaled);
      // This cluster does not know who sends a request.
      world.write((tx) => noteEdit(tx, before, "ann"));
      await see("[data-differences]:has-text('ann has changed')");
      world.behave("notes_web", () => ({ State: "failed", Err: "task: non-zero exit (1)" }));
      await see(`.problems a[href='#/service/${ID}/rollback']`);
      await page.click("text=Edit…");
      await see("[aria-label=Warnings]:has-text('this deployment undoes that')");
      await world.send("DELETE", "/fleet/stacks/notes", undefined);
    });

    await t.step("a stack with lost data is deployed only with consent", async () => {
      const File = "services: {db: {image: db, volumes: ['rows:/d']}}\nvolumes: {rows: }\n";
      await world.send("POST", "/fleet/stacks/lost/deploy", { File });
      const [At, [node]] = [new Date().toISOString(), world.store.all("node")];
      const place = { NodeID: node!.ID, GoneAt: At, Users: [{ Slot: "lost_db.1", At }] };
      world.write((tx) => void tx.create("volume", { ID: "lost_rows", Places: [place] }));
      await openLoaded(page, world, "#/stack/lost");
      await page.click("text=Edit…");
      await see(".failure:has-text('volume lost_rows of lost_db')");
      await see("button:text-is('Deploy'):disabled");
      await page.check("text=Give lost_rows up, and start empty");
      await deploy();
      await see("tr:has-text('2 (now)')");
      assert.equal(world.store.get("volume", "lost_rows"), undefined);
      await world.send("DELETE", "/fleet/stacks/lost", undefined);
    });

    const long = `[data-app=${LONG_APP}]`;

    await t.step(
      "a card names its job and machines, and a planned stop is no failure",
      async () => {
        await occupySamples(world);
        await openLoaded(page, world, "#/");
        await see(`${long}:has-text('from h1 to h2') [data-job]:has-text('its tasks are stopped')`);
        await see(`${long} .badge.tone-busy:text-is('Moving')`);
        await see("[data-app=blog] .badge.tone-busy:text-is('Undoing the update')");
        await see("[data-app=metrics]:has-text('on 3 machines')");
        // Only its missing backup is red, as in `fleet status`.
        await see(`${long} dt:text('Last backup') + dd .tone-bad:has-text('never')`);
        await see(".figure .tone-bad:has-text('1 to back up')");
        assert.equal(await page.locator(".tone-bad").count(), 2);
      },
    );

    await t.step(
      "data is shown by app, and what a restore has set aside is one entry",
      async () => {
        await openLoaded(page, world, "#/volumes");
        await see("text=Every app with data has a schedule");
        assert.equal(await page.locator("tr:visible").count(), 0);
        await page.click(`${long} [data-aside] summary:has-text('3 volumes')`);
        await page.click(`${long} [data-volumes] summary`);
        assert.equal(await page.locator("tbody tr:visible").count(), 6);
        assert.deepEqual([...await violations(page), ...await scrolling(page)], []);
      },
    );

    await t.step("an app's backup shows its last check, and its damage", async () => {
      await see("[data-app=git] dt:text('Checked') + dd .tone-ok");
      world.write((tx) => {
        const [checks] = tx.all("check");
        const Affected = [{
          Of: "volume" as const,
          Name: "git_data",
          Count: 1,
          Backups: ["git_db"],
        }];
        const Damage = { Files: [], Snapshots: ["git_db"], Affected };
        tx.update("check", { ...checks!, Repositories: [{ ...checks!.Repositories[0]!, Damage }] });
      });
      await see("[data-app=git] dt:text('Checked') + dd .tone-bad");
      await see("[data-app=shop] dt:text('Checked') + dd .tone-ok");
      await page.click(".problems li:has-text('damage') button[aria-expanded]");
      await see(".problems:has-text('fleet volume repair')");
      await openLoaded(page, world, "#/");
      await see("[data-app=git] .tone-bad:has-text('damaged')");
    });

    await t.step("an empty schedule ends the backups of this app alone", async () => {
      const schedule = (name: string) => world.store.get("backup", name)?.Plan?.Schedule;
      const common = schedule(ALL_STACKS);
      assert.ok(common);
      await openLoaded(page, world, "#/stack/wiki/schedule");
      await page.getByLabel("Schedule (empty for none)").fill("");
      await see("dialog :text('The scheduled backups of wiki end')");
      await confirm();
      await closed();
      assert.deepEqual([schedule("wiki"), schedule(ALL_STACKS)], [NEVER, common]);
    });

    await t.step("single files that were set aside have no button that cannot work", async () => {
      const before = world.kept.get("node1")!;
      const files = { ...before[0]!, name: "wiki_data", isPartial: true };
      world.kept.set("node1", [...before, files]);
      await openLoaded(page, world, "#/volumes");
      const fold = page.locator(
        "[data-aside]:has-text('only the files that a restore has changed')",
      );
      assert.match((await fold.textContent())!, /fleet volume restore --to/);
      assert.equal(await fold.locator("button").count(), 0);
      world.kept.set("node1", before);
    });

    await t.step("a dead node changes the header, the counts and the topology", async () => {
      await openLoaded(page, world, "#/services");
      await see("tr:has-text('shop_web'):has-text('3 of 3')");
      breakSamples(world);
      await see("tr:has-text('shop_web'):has-text('1 of 3')");
      await see(".health .tone-bad");
      await openLoaded(page, world, "#/");
      await see("[data-app=shop] .badge.tone-bad:text-is('Partly down')");
      await see(
        ".problems li:has-text('is partly down'), .problems li:has-text('are partly down')",
      );
      await openLoaded(page, world, "#/topology?filter=shop_web");
      await see("[data-node=h3] .box.tone-bad:has-text('machine is down')");
      assert.equal(await page.locator(".box").count(), 3);
    });

    await t.step("a service's page tells what happened, and whose lines are missing", async () => {
      await openLoaded(page, world, samplePages(world)["service"]!);
      const cards = await page.locator(".card h2").allTextContents();
      assert.deepEqual(cards.slice(0, 4), ["State", "Usage", "Logs", "What happened"]);
      await see("dd:text-is('256 MiB+')");
      await see(".log :text('GET /basket 200')");
      await see("[data-missing-lines]:has-text('from h3')");
      await see("[data-history] :text('node h3 was lost')");
      await page.click("text=Whole history");
      await page.fill("main input[type=search]", "memory");
      await page.waitForFunction(() => document.querySelectorAll("tbody tr").length === 1);
      await see("td:has-text('shop_web crashed 4 times')");
      await page.fill("label:has-text('To') input[type=datetime-local]", "2020-01-01T00:00");
      await see("text=Nothing found");
    });

    await t.step("schedules has backups, and a drain names the only manager", async () => {
      await openLoaded(page, world, "#/schedules");
      await see("tr:has-text('photos_data'):has-text('0 3 * * *'):has-text('no space left')");
      await openLoaded(page, world, "#/node/node1/drain");
      await see("dialog :text('h1 is the only manager')");
    });

    await t.step("a project of Docker Compose has its takeover command", async () => {
      world.composeProjects.set("node1", [{
        ...{ name: "mail", states: { running: 2 }, folder: "/srv/mail" },
        ...{ files: ["/srv/mail/compose.yaml"], envFiles: [], hasFiles: true },
      }]);
      await openLoaded(page, world, "#/");
      await page.click("text=1 project that fleet can take over");
      await see("tr:has-text('h1'):has-text('cd /srv/mail && fleet up -p mail -f compose.yaml')");
    });

    await t.step("a domain says who can open it", async () => {
      await world.send("POST", "/services/create", {
        Name: "office",
        Labels: { "fleet.domain": "office.lan:80,allow=10.0.0.0/24" },
        TaskTemplate: { ContainerSpec: { Image: "office" } },
      });
      await openLoaded(page, world, "#/domains");
      await see("tr:has-text('shop.example.com'):has-text('everybody')");
      await see("tr:has-text('office.lan'):has-text('10.0.0.0/24'):not(:has-text('everybody'))");
    });

    await t.step("images without a tag differ by their digests", async () => {
      for (const digit of "123") {
        const image = { Name: "app", Digest: `sha256:${digit.repeat(64)}`, Tag: "latest" };
        const content = { MediaType: "m", Size: 1, Blobs: [], Manifests: [] };
        await world.backend.call("image.put", { image: { ...image, ...content }, nodeId: "node1" });
      }
      await openLoaded(page, world, "#/images");
      for (const name of ["app@sha256:111", "app@sha256:222", "app:latest"]) {
        await see(`td:has-text('${name}')`);
      }
      await page.click("text=Clean up…");
      await see("dialog :text('Images that will go: none')");
      assert.ok(await page.isDisabled("dialog button.danger"), "new images are spared");
      await page.keyboard.press("Escape");
      await closed();
    });

    await t.step("every page is accessible, and no action is off the screen", async () => {
      // The widest of the usual fonts.
      await page.evaluate(() => document.body.style.fontFamily = "DejaVu Sans");
      const found: string[] = [];
      for (const [name, hash] of Object.entries(samplePages(world))) {
        await openLoaded(page, world, hash);
        for (
          const [width, colorScheme] of [[1360, "light"], [768, "dark"], [360, "light"]] as const
        ) {
          await page.setViewportSize({ width, height: 860 });
          await page.emulateMedia({ colorScheme });
          const faults = [
            ...await violations(page),
            ...await offScreen(page),
            ...await scrolling(page),
          ];
          found.push(...faults.map((fault) => `${name} at ${width}: ${fault}`));
        }
      }
      assert.deepEqual(found, []);
    });

    await t.step("on a phone, the menu folds away", async () => {
      await openLoaded(page, world, "#/");
      assert.ok(await page.isHidden("#menu"));
      await page.click("button:has-text('Menu')");
      assert.deepEqual(await violations(page), []);
      await page.click("#menu >> text=Machines");
      await see("h1:has-text('Machines')");
      assert.ok(await page.isHidden("#menu"));
    });
    assert.deepEqual(complaints, []);
  } finally {
    await browser.close();
    await world.close();
  }
});
