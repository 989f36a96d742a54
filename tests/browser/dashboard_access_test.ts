/** What a link, a cookie and a read-only session open, and what a page does with hostile text. */
import assert from "node:assert/strict";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { askUi, cookieOfApp, UI, UI_ARGS } from "../lab/support/dashboard_attacks.ts";
import { type FleetLab, withFleetLab } from "../lab/support/fleet_lab.ts";
import { until } from "../support/until.ts";
import { launchBrowser } from "./support/browser.ts";
import { link, logIn, open } from "./support/lab_dashboard.ts";

const EVIL = '<img src=x onerror="window.hacked=1"><script>window.hacked=1</script>';
const VALUE = "the-value-of-a-secret";

interface Session {
  readonly csrf: string;
  readonly role: string;
  readonly user: string;
  readonly expiresAt: number;
}

async function openSession(host: LabHost, url: string) {
  const body = JSON.stringify({ link: url.split("#link=")[1] });
  const answer = await askUi(host, "/session", { origin: UI }, body);
  assert.equal(answer.status, 200, answer.body);
  const session = JSON.parse(answer.body) as Session;
  return { session, headers: { cookie: answer.cookie, "x-fleet-csrf": session.csrf } };
}

/** Returns the id of the service `web`. */
async function createServices(lab: FleetLab): Promise<string> {
  const create = (...args: string[]) =>
    lab.fleet("h1", "service", "create", "-q", "-d", "--no-resolve-image", "--name", ...args);
  await lab.post("h1", "/secrets/create", { Name: "token", Data: btoa(VALUE) });
  await lab.post("h1", "/networks/create", { Name: "back", Driver: "overlay" });
  const web = await create(
    ...["web", "--replicas", "2", "-p", "8080:80", "--secret", "token", "--network", "back"],
    ...["busybox", "sh", "-c", "echo hello from $(hostname); exec sleep 9999"],
  );
  const evil = `echo '${EVIL}'; printf '\\033[31mred\\033[0m\\007\\n'; ` +
    "head -c 1000000 /dev/zero | tr '\\0' x; echo; exec sleep 9999";
  await create("evil", "-l", `note=${EVIL}`, "-e", `X=${EVIL}`, "busybox", "sh", "-c", evil);
  await lab.converged("web", 2);
  await lab.converged("evil", 1);
  return web.trim();
}

Deno.test("the dashboard of a running cluster gives no more access than a session has", async (t) => {
  await withFleetLab("ui-access", 2, async (lab) => {
    const [h1, h2] = [lab.host("h1"), lab.host("h2")];
    await lab.form({ managers: 2 });
    const web = await createServices(lab);
    const browser = await launchBrowser(h1.layout.namespace);
    await using _ = { [Symbol.asyncDispose]: () => browser.close() };
    const context = await browser.newContext();
    const url = await link(lab);
    const { page, complaints } = await logIn(context, url);

    await t.step("a link works once, and a second attempt shows the reason", async () => {
      const stranger = await (await browser.newContext()).newPage();
      await stranger.goto(url);
      await stranger.waitForSelector("text=used already");
      await stranger.context().close();
    });

    await t.step(
      "an app on another port gets the cookie, but no access",
      async () => {
        const tab = await context.newPage();
        const cookie = await cookieOfApp(h1, async (url) => {
          await tab.goto(url);
          // The app's page also cannot read the session's secret from `localStorage`.
          assert.equal(await tab.evaluate(() => localStorage.getItem("session")), null);
        });
        await tab.close();
        assert.match(cookie, /^fleet-session=/, "browsers send it to every port");
        for (const path of ["/session", "/live/snapshot", "/api/services", "/api/fleet/audit"]) {
          const { status, body } = await askUi(h1, path, { cookie });
          assert.equal(status, 403, `${path}: ${body}`);
          assert.match(body, /the cookie alone opens nothing/);
        }
      },
    );

    await t.step("a session survives a reload, and works in other tabs", async () => {
      await page.reload();
      await page.waitForSelector("[data-link=live]");
      const other = await logIn(context, `${UI}/#/services`);
      assert.equal(await other.page.textContent("h1"), "Services");
      // A read-only link that is opened in one tab makes all tabs read-only.
      await other.page.goto(await link(lab, "--read-only"));
      await other.page.waitForSelector(".top .read-only");
      await page.waitForSelector(".top .read-only");
      await page.goto(await link(lab));
      await other.page.waitForSelector(".top:not(:has(.read-only))");
      await page.waitForSelector("[data-link=live]");
      // Logging out reloads the tab. Wait for that: closing a tab while it loads can hang.
      await Promise.all([
        other.page.waitForEvent("load"),
        other.page.click("button:has-text('Log out')"),
      ]);
      await other.page.waitForSelector("text=You are not logged in");
      await page.waitForSelector("text=You are not logged in");
      assert.deepEqual(other.complaints, []);
      await other.page.close();
      await page.goto(await link(lab));
      await page.waitForSelector("[data-link=live]");
    });

    await t.step("logs of all nodes are merged, and hostile lines are only text", async () => {
      await open(page, `#/logs/service/${web}`);
      await page.waitForSelector(".log-line:has-text('hello from')");
      await page.fill("input[type=search]", "no such line");
      await page.waitForSelector("text=No line matches");
      const id = (await lab.fleet("h1", "service", "inspect", "evil", "--format", "{{.ID}}"))
        .trim();
      await open(page, `#/logs/service/${id}`);
      await page.waitForSelector(".log-line:has-text('<script>')");
      await page.waitForSelector(".log-line:has-text('red')");
      assert.doesNotMatch((await page.textContent(".log"))!, /\[31m/);
      assert.ok((await page.textContent(".log"))!.length < 500_000);
      await open(page, `#/service/${id}`);
      await page.click("button:text-is('Show values')");
      await page.waitForSelector("code:has-text('onerror')");
      assert.equal(await page.evaluate("window.hacked"), undefined);
    });

    await t.step("a read-only session can neither change nor type anything", async () => {
      const watcher = await logIn(await browser.newContext(), await link(lab, "--read-only"));
      await open(watcher.page, `#/service/${web}`);
      await watcher.page.waitForSelector("text=2 of 2 running");
      assert.equal(await watcher.page.locator("text=Scale…").count(), 0);
      const status = await watcher.page.evaluate(async (id) => {
        const answer = await fetch(`/api/services/${id}/update?version=1`, {
          method: "POST",
          headers: { "x-fleet-csrf": localStorage.getItem("session")! },
          body: "{}",
        });
        return answer.status;
      }, web);
      assert.equal(status, 403);
      await watcher.page.context().close();
    });

    await t.step("secrets and networks are shown with their users, without values", async () => {
      await open(page, "#/files");
      await page.waitForSelector("tr:has-text('token'):has-text('web')");
      await open(page, "#/networks");
      await page.waitForSelector("tr:has-text('back'):has-text('web')");
      await page.waitForSelector("tr:has-text('ingress'):has-text('web')");
      const whole = await page.evaluate(async () => {
        const headers = { "x-fleet-csrf": localStorage.getItem("session")! };
        return await (await fetch("/live/snapshot", { headers })).text();
      });
      assert.match(whole, /"token"/);
      assert.ok(!whole.includes(VALUE) && !whole.includes(btoa(VALUE)));
    });

    await t.step(
      "each manager gives a page links to the others, with the rights and the end of its session",
      async () => {
        for (const flags of [[], ["--read-only"]]) {
          const { session, headers } = await openSession(h1, await link(lab, ...flags));
          let found: { name: string; url: string }[] = [];
          await until("h2 gives a link", async () => {
            found = JSON.parse((await askUi(h1, "/live/elsewhere", headers)).body);
            return found.length > 0;
          });
          assert.deepEqual(found.map(({ name }) => name), ["h2"]);
          const other = await openSession(h2, found[0]!.url);
          for (const field of ["role", "user", "expiresAt"] as const) {
            assert.equal(other.session[field], session[field], field);
          }
          assert.equal((await askUi(h2, "/live/snapshot", other.headers)).status, 200);
        }
      },
    );
    assert.deepEqual(complaints, []);
  }, { agentArgs: UI_ARGS });
});
