/**
 * Tests making changes through the dashboard, in a real browser. The cluster is simulated, so the
 * test needs no engine.
 */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import type { Page } from "playwright-core";
import { bundleUi } from "@/scripts/bundle_ui.ts";
import { fromRoot } from "@/scripts/run.ts";
import { followsCompose } from "@/src/model/stacks/compose_labels.ts";
import { violations } from "./support/accessibility.ts";
import { launchBrowser, newPage } from "./support/browser.ts";
import { openPage, pageWorld } from "./support/page_world.ts";
import { until } from "../support/until.ts";
import { approveFromGit } from "./repos/approve.ts";

const SHOTS = fromRoot("dist/screenshots");
const SHOP = `services:
  web:
    image: nginx:1.27
    ports: ["8080:80"]
    deploy:
      replicas: 2
      placement: { max_replicas_per_node: 2 }
  cache:
    image: redis:7
`;

const [OLD, NEWEST] = [`sha256:${"a".repeat(64)}`, `sha256:${"b".repeat(64)}`];

Deno.test("the dashboard can change stacks, services, nodes, secrets, networks and volumes", async (t) => {
  await bundleUi(fromRoot("dist/ui"));
  await Deno.mkdir(SHOTS, { recursive: true });
  const world = await pageWorld({ registry: { "ghost:5": NEWEST } });
  const browser = await launchBrowser();
  try {
    const context = await browser.newContext({ viewport: { width: 1440, height: 900 } });
    const { page, complaints } = await newPage(context);
    page.setDefaultTimeout(60_000);
    await page.goto(world.link());
    await page.waitForSelector("[data-link=live]");
    const service = (name: string) => world.store.byName("service", name);
    const container = (name: string) => service(name)?.Spec.TaskTemplate?.ContainerSpec;
    const confirm = async (page: Page) => {
      await page.click("dialog[open] .buttons button:last-child");
      await page.waitForSelector("dialog[open]", { state: "detached" });
    };

    await t.step("a pasted compose file is planned, deployed and watched", async () => {
      await openPage(page, world, "#/stacks");
      await page.click("text=Deploy an app…");
      await page.fill("input[placeholder=shop]", "shop");
      await page.fill(".cm-content", "services:\n  web:\n    imag: nginx\n");
      await page.waitForSelector(".failure:has-text('imag')");
      await page.click("text=Go to line 3");
      assert.equal(await page.evaluate(() => getSelection()?.toString().trim()), "imag: nginx");
      await page.fill(".cm-content", SHOP);
      await page.waitForSelector("[data-plan]:has-text('service shop_web: is created')");
      await page.screenshot({ path: `${SHOTS}/stack-new.png` });
      await page.click("button:text-is('Deploy')");
      await page.waitForSelector("h1:has-text('shop')");
      await page.waitForSelector("tr:has-text('shop_web'):has-text('2 of 2')");
      await page.waitForSelector("tr:has-text('1 (now)'):has-text('root via dashboard')");
      assert.ok(followsCompose(service("shop_web")?.Spec.Labels));
    });

    await t.step("the kept file is edited, and rolled back by its history", async () => {
      await page.click("text=Edit…");
      await page.waitForSelector(".cm-line:has-text('redis')");
      await page.fill(".cm-content", SHOP.replace("1.27", "1.28").replace(/ {2}cache[^]*/, ""));
      await page.waitForSelector("[data-plan]:has-text('shop_cache: is not in the file')");
      await page.check("text=Remove services that are no longer in the file");
      await page.waitForSelector("[data-plan]:has-text('shop_cache: is removed')");
      await page.click("button:text-is('Deploy')");
      await page.waitForSelector("tr:has-text('2 (now)')");
      assert.equal(container("shop_web")?.Image, "nginx:1.28");
      assert.ok(
        followsCompose(service("shop_web")?.Spec.Labels),
        "the pasted text keeps the rules",
      );
      assert.equal(service("shop_cache"), undefined);
      await page.click("text=Roll back to this…");
      await page.waitForSelector("h1:has-text('back to version 1')");
      await page.waitForSelector("[data-plan]:has-text('nginx:1.27')");
      await page.click("button:text-is('Deploy')");
      await page.waitForSelector("tr:has-text('3 (now)')");
      assert.equal(container("shop_web")?.Image, "nginx:1.27");
      assert.equal(container("shop_cache")?.Image, "redis:7");
    });

    await t.step("a plan shows the change in the middle of a long command", async () => {
      const words = "--verbose ".repeat(20);
      const file = (port: string) =>
        `services: {web: {image: ghost, command: "serve ${words}--port=${port} ${words}"}}`;
      await world.send("POST", "/fleet/stacks/long/deploy", { File: file("1111") });
      await openPage(page, world, "#/stack/long/edit");
      await page.waitForSelector(".cm-line:has-text('1111')");
      await page.fill(".cm-content", file("2222"));
      await page.waitForSelector("[data-plan]:has-text('command: (hidden)')");
      await page.check("text=Show the values");
      await page.waitForSelector("[data-plan]:has-text('port=1111'):has-text('port=2222')");
      await page.click("a:text-is('Cancel')");
      await world.send("DELETE", "/fleet/stacks/long", undefined);
    });

    await t.step("a compose file is uploaded, and its stack removed", async () => {
      await openPage(page, world, "#/stacks/new");
      await page.uncheck("text=Follow Docker Compose");
      await page.setInputFiles("input[type=file]", {
        name: "blog.yaml",
        mimeType: "application/yaml",
        buffer: Buffer.from("services: {web: {image: ghost}}"),
      });
      await page.waitForSelector("[data-plan]:has-text('blog_web')");
      await page.click("button:text-is('Deploy')");
      await page.waitForSelector("h1:has-text('blog')");
      assert.ok(!followsCompose(service("blog_web")!.Spec.Labels));
      await page.click("text=Remove…");
      await page.waitForSelector("dialog:has-text('blog_web will be stopped')");
      await page.click("dialog button.danger");
      await page.waitForSelector("h1:has-text('Apps')");
      assert.equal(service("blog_web"), undefined);
    });

    await t.step("a service's daily settings are changed with a preview", async () => {
      const id = service("shop_web")!.ID;
      await openPage(page, world, `#/service/${id}`);
      await page.click("text=Change…");
      await page.waitForSelector("text=Nothing is changed yet");
      await page.fill("dialog textarea >> nth=0", "MODE=fast");
      await page.fill("dialog textarea >> nth=1", "8080:80/tcp\n8443:443");
      await page.fill("dialog textarea >> nth=2", "data:/data");
      await page.fill("dialog input >> nth=2", "many");
      await page.waitForSelector("dialog:has-text('write it like 64m')");
      await page.fill("dialog input >> nth=2", "256m");
      await page.waitForSelector(".diff ins:has-text('MODE=fast')");
      await page.screenshot({ path: `${SHOTS}/service-change.png` });
      assert.deepEqual(await violations(page), []);
      await page.click("dialog[open] .buttons button:last-child");
      await page.waitForSelector("dialog :text('2 replicas write to volume data')");
      assert.deepEqual(await violations(page), []);
      await confirm(page);
      assert.deepEqual(container("shop_web")?.Env, ["MODE=fast"]);
      assert.equal(container("shop_web")?.Mounts?.[0]?.Source, "data");
      assert.equal(service("shop_web")?.Spec.EndpointSpec?.Ports?.length, 2);
      const { MemoryBytes } = service("shop_web")!.Spec.TaskTemplate!.Resources!.Limits!;
      assert.equal(MemoryBytes, 256 * 2 ** 20);
      await page.waitForSelector("li:has-text('MODE=(hidden)')");
      await page.click("text=Roll back…");
      await page.waitForSelector(".diff del:has-text('(hidden)')");
      assert.doesNotMatch(await page.content(), /MODE=fast/);
      await page.keyboard.press("Escape");
      await page.waitForSelector("dialog", { state: "detached" });
      await page.click("text=Show values");
      await page.waitForSelector("li:has-text('MODE=fast')");
    });

    await t.step("a service gets a schedule, and its tasks stay", async () => {
      await page.click("text=Change…");
      assert.equal(await page.inputValue("dialog textarea >> nth=0"), "MODE=(hidden)");
      await page.click("dialog >> text=Show values");
      assert.equal(await page.inputValue("dialog label.whole textarea[rows='5']"), "MODE=fast");
      await page.fill("dialog input >> nth=3", "0 3 * * *");
      await page.fill("dialog textarea >> nth=3", "team=web");
      await page.waitForSelector("dialog:has-text('No task is replaced')");
      await page.fill("dialog input >> nth=3", "often");
      await page.click("dialog[open] .buttons button:last-child");
      await page.waitForSelector("dialog .failure:has-text('often')");
      await page.fill("dialog input >> nth=3", "");
      await confirm(page);
      assert.equal(service("shop_web")?.Spec.Labels?.["team"], "web");
      const servicePage = `#/service/${service("shop_web")!.ID}`;
      await openPage(page, world, "#/topology?filter=label:team=web");
      await page.waitForSelector(".columns :text('shop_web')");
      assert.doesNotMatch(await page.innerText(".columns"), /shop_cache/);
      await openPage(page, world, servicePage);
    });

    await t.step("a service is stopped, started as before, and removed", async () => {
      await page.click("text=Stop…");
      await confirm(page);
      await page.waitForSelector("text=0 of 0 running");
      await page.click("button:text-is('Start…')");
      await page.waitForSelector("dialog:has-text('2 tasks will start')");
      await confirm(page);
      await page.waitForSelector("text=2 of 2 running");
      await page.click("button:has-text('Remove…')");
      await page.click("dialog button.danger");
      await page.waitForSelector("h1:has-text('Services')");
      assert.equal(service("shop_web"), undefined);
    });

    await t.step("a link can open a dialog, and contains filters and searches", async () => {
      const id = service("shop_cache")!.ID;
      await openPage(page, world, `#/service/${id}/scale`);
      await page.waitForSelector("dialog[open]:has-text('Scale shop_cache')");
      await page.keyboard.press("Escape");
      await page.waitForSelector("dialog[open]", { state: "detached" });
      await page.waitForFunction((hash) => location.hash === hash, `#/service/${id}`);
      await openPage(page, world, "#/topology");
      await page.fill("input[type=search]", "machine:h2");
      const link = await page.evaluate(() => location.href);
      await page.goto("about:blank");
      await page.goto(link);
      await page.waitForSelector("[data-node=h2]");
      assert.equal(await page.locator("[data-node]").count(), 1);
      assert.equal(await page.inputValue("input[type=search]"), "machine:h2");
    });

    await t.step("one key opens the search for everything", async () => {
      await openPage(page, world, "#/audit");
      await page.keyboard.press("/");
      await page.waitForSelector("dialog[open]");
      await page.keyboard.type("cache");
      await page.waitForSelector(".found a:has-text('shop_cache')");
      assert.deepEqual(await violations(page), []);
      await page.keyboard.press("Enter");
      await page.waitForSelector("h1:has-text('shop_cache')");
      assert.equal(await page.locator("dialog[open]").count(), 0);
    });

    await t.step("a node is added by a command with a token that expires", async () => {
      await openPage(page, world, "#/nodes");
      await page.click("text=Add a machine…");
      await page.click("text=Show the command");
      const command = await page.textContent(".command code");
      assert.match(command!, /^fleet join --token w-\w+ 10\.0\.0\.1:2377$/);
      await page.screenshot({ path: `${SHOTS}/node-add.png` });
      await confirm(page);
    });

    await t.step("a node gets labels, is promoted, demoted, drained and removed", async () => {
      const node = () => world.store.get("node", "node2");
      await openPage(page, world, "#/node/node2");
      await page.click("text=Labels…");
      await page.fill("dialog textarea", "zone=a\nssd");
      await confirm(page);
      assert.deepEqual(node()?.Spec.Labels, { zone: "a", ssd: "" });
      await page.click("text=Promote…");
      await page.waitForSelector("dialog:has-text('will have 2 managers')");
      await confirm(page);
      assert.equal(node()?.Spec.Role, "manager");
      world.write((tx) => {
        const found = tx.get("node", "node2")!;
        tx.update("node", { ...found, Role: "worker", Spec: { ...found.Spec, Role: "worker" } });
      });
      await page.click("text=Drain…");
      await confirm(page);
      assert.equal(node()?.Spec.Availability, "drain");
      await page.click("text=Activate…");
      await page.waitForSelector("dialog:has-text('move back with their data')");
      await confirm(page);
      await page.click("text=Remove…");
      assert.ok(
        await page.isDisabled("dialog button.danger"),
        "the button is disabled until the box is checked",
      );
      await page.check("dialog input[type=checkbox]");
      await page.click("dialog button.danger");
      await page.waitForSelector("h1:has-text('Machines')");
      assert.equal(node(), undefined);
    });

    await t.step("secrets and configs are created, get new values, and are removed", async () => {
      await openPage(page, world, "#/files");
      await page.click("text=Create a secret…");
      await page.fill("dialog input >> nth=0", "pw");
      await page.fill("dialog textarea", "schön");
      await confirm(page);
      const secret = () => world.store.byName("secret", "pw");
      assert.equal(secret()?.Spec.Data, Buffer.from("schön").toString("base64"));
      await page.click("tr:has(td:text-is('pw')) >> text=New value…");
      await page.waitForSelector("dialog:has-text('No service uses it')");
      await page.setInputFiles("dialog input[type=file]", {
        name: "key",
        mimeType: "application/octet-stream",
        buffer: Buffer.from([0, 255]),
      });
      await page.waitForFunction(() =>
        !document.querySelector<HTMLButtonElement>("dialog .primary")?.disabled
      );
      await confirm(page);
      assert.equal(secret()?.Spec.Data, "AP8=");
      await page.waitForSelector("tr:has-text('pw.v1'):has-text('old value')");
      await page.click("tr:has(td:text-is('pw')) >> text=Remove…");
      await confirm(page);
      await until("the secret is gone", () => Promise.resolve(secret() === undefined));
      assert.equal(await page.locator("text=.compose.").count(), 0, "kept files are no configs");
    });

    await t.step("a network is created and removed, but not while it is used", async () => {
      await openPage(page, world, "#/networks");
      await page.click("text=Create a network…");
      await page.fill("dialog input >> nth=0", "back");
      await page.check("text=Encrypted between the machines");
      await confirm(page);
      assert.ok(world.store.byName("network", "back"));
      await page.click("tr:has-text('shop_default') >> text=Remove…");
      await page.waitForSelector("dialog:has-text('shop_cache uses it')");
      assert.doesNotMatch(await page.innerText("dialog"), /No service uses/);
      await page.keyboard.press("Escape");
      await page.click("tr:has-text('back') >> text=Remove…");
      await confirm(page);
      assert.equal(world.store.byName("network", "back"), undefined);
    });

    const meta = () => {
      const time = new Date().toISOString();
      return { Version: { Index: 0 }, CreatedAt: time, UpdatedAt: time };
    };
    await t.step("a newer image is announced, and can be deployed", async () => {
      const { ID } = await world.send("POST", "/services/create", {
        Name: "blog",
        TaskTemplate: { ContainerSpec: { Image: `ghost:5@${OLD}` } },
        Mode: { Replicated: { Replicas: 1 } },
      });
      const SeenAt = new Date().toISOString();
      const seen = (Digest: string, Major: string) => (
        { Digest, SeenAt, Platforms: [], Version: `${Major}.1`, Major }
      );
      await openPage(page, world, "#/");
      world.write((tx) =>
        tx.create("tag", {
          ...{ ID: "ghost:5", Newest: NEWEST, CheckedAt: SeenAt, DueAt: SeenAt },
          Digests: [seen(OLD, "5"), seen(NEWEST, "6")],
          Versions: [{ Filter: "", Tags: [{ Tag: "7", IsMajor: true, SeenAt }] }],
        })
      );
      await page.waitForSelector(
        "[data-app=blog] >> text=new image, 5.1 to 6.1 (major); 7 (major)",
      );
      await openPage(page, world, "#/services");
      await page.click("tr:has-text('ghost:5') >> text=newer image");
      assert.equal(new URL(page.url()).hash, `#/service/${ID}`);
      await page.click("p:has-text('There is a newer ghost:5') >> text=Update…");
      await page.waitForSelector("dialog:has-text('1 task will be replaced')");
      await page.waitForSelector("dialog:has-text('make a backup first')");
      await confirm(page);
      assert.equal(container("blog")?.Image, `ghost:5@${NEWEST}`);
      await page.waitForSelector("text=There is a newer ghost:5", { state: "detached" });
    });

    await t.step("stored images are removed, but not while a service needs them", async () => {
      const image = (ID: string, Tag: string) => ({
        ...{ ...meta(), ID, Name: "shop/web", Digest: `sha256:${ID.repeat(16)}`, MediaType: "m" },
        ...{ Size: 1_000, Tags: [Tag], Blobs: [], Manifests: [], Nodes: ["node1"] },
      });
      world.write((tx) => {
        for (const [id, tag] of [["im01", "1"], ["im02", "2"]]) {
          tx.create("image", image(id!, tag!));
        }
      });
      await world.send("POST", "/services/create", {
        Name: "own",
        TaskTemplate: { ContainerSpec: { Image: "127.0.0.1:2378/shop/web:2" } },
      });
      await openPage(page, world, "#/images");
      await page.click("tr:has-text('shop/web:2') >> text=Remove…");
      await page.waitForSelector("dialog:has-text('own needs it')");
      assert.doesNotMatch(await page.innerText("dialog"), /No service uses/);
      await page.keyboard.press("Escape");
      await page.click("tr:has-text('shop/web:1') >> text=Remove…");
      await confirm(page);
      await page.waitForSelector("tr:has-text('shop/web:1')", { state: "detached" });
      assert.deepEqual([...world.store.all("image")].map(({ ID }) => ID), ["im02"]);
    });

    await t.step("changes from Git are approved", () => approveFromGit(page, world, confirm));

    await t.step("a volume gets copies, and is moved", async () => {
      const object = { ...meta(), ID: "db_data", Places: [{ NodeID: "node1" }] };
      world.store.apply(world.store.index + 1, [{ op: "create", table: "volume", object }]);
      const volume = () => world.store.get("volume", "db_data");
      await openPage(page, world, "#/volumes");
      await page.click("tr:has-text('db_data') >> text=Copies…");
      await confirm(page);
      assert.equal(volume()?.CopyPlan?.Count, 2);
      await page.click("tr:has-text('db_data') >> text=Move…");
      await page.selectOption("dialog select", "node3");
      await confirm(page);
      assert.equal(volume()?.Reserved?.To, "node3");
      await page.waitForSelector("tr:has-text('is being moved to h3')");
    });

    await t.step("a folder gets copies, and data that is lost can be forgotten", async () => {
      const Places = [
        { NodeID: "node1" },
        { NodeID: "node3", GoneAt: meta().CreatedAt },
        { NodeID: "gone", NodeName: "old" },
      ];
      const object = { ...meta(), ID: "/srv/my db", Places };
      world.store.apply(world.store.index + 1, [{ op: "create", table: "volume", object }]);
      const folder = () => world.store.get("volume", "/srv/my db");
      await openPage(page, world, "#/volumes");
      for (const state of ["the machine was removed", "the data is missing"]) {
        await page.click(`tr:has-text('${state}') >> text=Remove…`);
        await confirm(page);
      }
      assert.deepEqual(folder()?.Places.map(({ NodeID }) => NodeID), ["node1"]);
      await page.click("text=Copies… /srv/my db on h1");
      await confirm(page);
      assert.equal(folder()?.CopyPlan?.Count, 2);
      await openPage(page, world, "#/node/node1/remove");
      await page.waitForSelector("dialog :text('/srv/my db stays on h1')");
      await page.click("dialog >> text=Cancel");
    });

    await t.step(
      "a domain shows its target and its problem, and its certificate can be ordered again",
      async () => {
        await world.send("POST", "/services/create", {
          Name: "photos",
          Labels: {
            "fleet.domain": "photos.example.com:8000 www.example.com,to=photos.example.com",
          },
          TaskTemplate: { ContainerSpec: { Image: "photos:1" } },
        });
        const Problem =
          "photos.example.com points to 203.0.113.9, which is not a node of this cluster";
        const chain = {
          Signer: "cluster" as const,
          Chain: "C",
          Key: "K",
          Until: "2027-03-01T00:00:00Z",
        };
        world.write((tx) =>
          tx.create("certificate", {
            ID: "c",
            Spec: { Name: "photos.example.com" },
            ...chain,
            Problem,
          })
        );
        await openPage(page, world, "#/");
        await page.click(".problems li:has-text('points to 203.0.113.9') >> text=Order again…");
        await confirm(page);
        assert.equal(world.store.get("certificate", "c")?.Problem, undefined);
        await page.waitForSelector(
          "tr:has-text('photos:8000'):has-text('of the cluster, until 2027-03-01')",
        );
        await page.waitForSelector("tr:has-text('www.example.com'):has-text('photos.example.com')");
      },
    );

    await t.step(
      "dialogs and stored images are accessible, at every width, in light and dark",
      async () => {
        await world.send("POST", "/secrets/create", { Name: "pw", Data: "eA==" });
        const pages = {
          "file-create": "#/files/create/secret",
          images: "#/images",
          "volume-copies": "#/volumes/copies/node1/db_data",
          "node-remove": "#/node/node3/remove",
          "backup-plan": "#/volumes/backups/all/db_data?do=plan",
          "repo-add": "#/stacks/add-repo",
        };
        for (
          const [width, colorScheme] of [[1440, "light"], [768, "dark"], [390, "light"]] as const
        ) {
          await page.setViewportSize({ width, height: 860 });
          await page.emulateMedia({ colorScheme });
          for (const [name, hash] of Object.entries(pages)) {
            await openPage(page, world, hash);
            await page.waitForFunction(() => !document.querySelector(".skeleton"));
            await page.screenshot({ path: `${SHOTS}/${name}-${colorScheme}-${width}.png` });
            assert.deepEqual(await violations(page), [], `${name} at ${width}`);
            const sideways = await page.evaluate(() =>
              document.documentElement.scrollWidth - document.documentElement.clientWidth
            );
            assert.equal(sideways, 0, `${name} scrolls sideways at ${width}`);
            await page.keyboard.press("Escape");
          }
        }
      },
    );
    assert.deepEqual(complaints, []);
  } finally {
    await browser.close();
    await world.close();
  }
});
