/** Roles, logins and sessions in the dashboard. This test needs no engine. */
import assert from "node:assert/strict";
import type { Browser, Page } from "playwright-core";
import { bundleUi } from "@/scripts/bundle_ui.ts";
import { fromRoot } from "@/scripts/run.ts";
import { codeAt } from "@/src/features/accounts/handlers/codes.ts";
import { OPEN_ID_CLIENT, openIdServer } from "../support/open_id_server.ts";
import {
  check,
  confirm,
  everyAction,
  logIn,
  service,
  shownOnce,
  visitor,
} from "./support/account_actions.ts";
import { launchBrowser } from "./support/browser.ts";
import { openLoaded, openPage, type PageWorld, pageWorld } from "./support/page_world.ts";
import {
  breakSamples,
  deploySamples,
  friendPages,
  logInAsFriend,
} from "./support/sample_cluster.ts";

Deno.test.beforeAll(() => bundleUi(fromRoot("dist/ui")));

Deno.test("people get accounts, log in, and change what their role allows", async () => {
  const [browser, world] = [await launchBrowser(), await pageWorld()];
  try {
    await everyAction(browser, world, 1440);
  } finally {
    await browser.close();
    await world.close();
  }
});

Deno.test("an administrator sets up a second factor and a signed webhook", async () => {
  const [browser, world] = [await launchBrowser(), await pageWorld()];
  try {
    await secondFactor(browser, world);
    await webhook(browser, world);
  } finally {
    await browser.close();
    await world.close();
  }
});

Deno.test("a password that is shown once is never lost", async (t) => {
  const [browser, world] = [await launchBrowser(), await pageWorld()];
  try {
    const Password = "four random words";
    await world.send("POST", "/fleet/users", { Name: "ann", Role: "administrator", Password });
    await service(world, "minecraft_server", "minecraft");
    const { page } = await visitor(browser, 390);
    await logIn(page, world, "ann", Password);
    await page.waitForSelector("[data-link=live]", { state: "attached" });

    await t.step("an administrator's own new password ends only the other sessions", async () => {
      const sessions = () => world.store.byName("user", "ann")!.Sessions;
      const own = sessions();
      await world.backend.call("user.log-in", {
        id: world.store.byName("user", "ann")!.ID,
        lifeMs: 1e6,
      });
      await openPage(page, world, "#/people");
      await page.click("button:has-text('New password…')");
      await shownOnce(page);
      assert.deepEqual(sessions(), own);
    });

    await t.step("a person gets an app from a list, and the dialog awaits the answer", async () => {
      await page.click("text=Add a person…");
      await page.fill("dialog input >> nth=0", "tom");
      await page.getByLabel("Apps, with").fill("Minecraft");
      await page.waitForSelector("dialog :text('No app is called Minecraft')");
      await check(page, "people-apps", 390);
      await page.getByLabel("Apps, with").fill("");
      await page.getByRole("checkbox", { name: "minecraft" }).check();
      const answer = Promise.withResolvers<void>();
      await page.route("**/fleet/users", (route) => answer.promise.then(() => route.continue()));
      await page.click("dialog[open] .buttons button:last-child");
      await page.waitForSelector("dialog button:text-is('Cancel'):disabled");
      await page.keyboard.press("Escape");
      await page.keyboard.press("Escape");
      answer.resolve();
      await page.waitForSelector("dialog[open] .command code");
      assert.deepEqual(world.store.byName("user", "tom")!.Spec.Stacks, ["minecraft"]);
    });
  } finally {
    await browser.close();
    await world.close();
  }
});

async function webhook(browser: Browser, world: PageWorld) {
  const { page } = await visitor(browser, 390);
  await page.goto(`${world.link()}/notifications/add`);
  await page.selectOption("dialog select", "webhook");
  await page.getByLabel("Address").fill("http://127.0.0.1/hook");
  await check(page, "notifications-add", 390);
  assert.match(await shownOnce(page), /^whsec_/);
  await page.waitForSelector("tr:has-text('testing')");
  await check(page, "notifications", 390);
  await page.click("text=Remove…");
  await confirm(page);
  await page.waitForSelector("text=Nobody is told");
}

async function secondFactor(browser: Browser, world: PageWorld) {
  const Password = "four random words";
  await world.send("POST", "/fleet/users", { Name: "ann", Role: "administrator", Password });
  const first = await visitor(browser, 390, "dark");
  await logIn(first.page, world, "ann", Password);
  await first.page.waitForSelector("[data-link=live]", { state: "attached" });
  await openPage(first.page, world, "#/account");
  await first.page.click("text=Set up…");
  await first.page.getByLabel("QR code").waitFor();
  await check(first.page, "second-factor", 390);
  const secret = await first.page.textContent("dialog .command code");
  await first.page.getByLabel("Code from your app").fill(await codeAt(secret!, Date.now()));
  await first.page.fill("dialog input[type=password]", Password);
  await first.page.click("button:text-is('Turn on')");
  const codes = await first.page.textContent("dialog:has-text('Recovery codes') code");
  await check(first.page, "recovery-codes", 390);
  await first.context.close();

  const { page, context } = await visitor(browser, 1440);
  await logIn(page, world, "ann", Password);
  await page.fill("input[name=code]:focus", codes!.split("\n")[0]!);
  await page.keyboard.press("Enter");
  await page.waitForSelector("[data-link=live]", { state: "attached" });
  await openPage(page, world, "#/people");
  await page.click("text=Reset second factor…");
  await confirm(page);
  assert.equal(world.store.byName("user", "ann")!.Factor, undefined);
  await context.close();
}

Deno.test("people log in at an OpenID Connect provider", async () => {
  await using provider = await openIdServer();
  const world = await pageWorld();
  const browser = await launchBrowser();
  try {
    await world.send("POST", "/fleet/sign-on", {
      Name: "Example",
      Issuer: provider.issuer,
      ClientID: OPEN_ID_CLIENT.id,
      ClientSecret: OPEN_ID_CLIENT.secret,
      Claim: "groups",
      Rules: [{ Value: "ops", Role: "administrator" }],
    });
    await world.send("POST", "/fleet/users", {
      Name: "ann",
      SignOn: "Ann@example.com",
      Password: "",
    });
    const { page, complaints } = await visitor(browser, 1440);
    const logOut = async () => {
      await page.click("button:has-text('Log out')");
      await page.waitForSelector("text=You are not logged in");
    };
    const enter = async (claims: Record<string, unknown>) => {
      provider.claims = claims;
      await page.goto(world.url);
      await page.click("button:has-text('Log in with Example')");
    };
    await enter({ sub: "1", email: "ann@example.com", email_verified: true });
    await page.waitForSelector("a:text-is('ann')");
    await check(page, "signed-on", 1440);
    assert.equal(new URL(page.url()).search, "");
    await logOut();
    // An email address identifies an account only if the provider has verified it.
    await enter({ sub: "2", email: "ann@example.com", preferred_username: "mallory" });
    await page.waitForSelector("[role=alert]:has-text('mallory has no account here')");
    await enter({ sub: "3", preferred_username: "olga", groups: ["ops"] });
    const olga = `olga@${new URL(provider.issuer).hostname}`;
    await page.waitForSelector(`a:text-is('${olga}')`);
    assert.equal(world.store.byName("user", olga)?.Spec.Role, "administrator");
    await logOut();
    // A person who leaves the group loses all rights.
    await enter({ sub: "3", preferred_username: "olga", groups: [] });
    await page.waitForSelector(
      `[role=alert]:has-text('Example no longer gives ${olga} a role here')`,
    );
    assert.equal(world.store.byName("user", olga)?.Spec.Disabled, true);
    // The provider's callback is ignored unless this browser started the login.
    await page.goto(`${world.url}/?code=x&state=y`);
    await page.waitForSelector("text=You are not logged in");
    assert.deepEqual(complaints, []);
  } finally {
    await browser.close();
    await world.close();
  }
});

Deno.test("a marked variable stays hidden, and the next person in a tab gets nothing", async (t) => {
  const [browser, world] = [await launchBrowser(), await pageWorld()];
  try {
    const Password = "four random words";
    for (const [Name, stack] of [["ann", "bank"], ["tom", "blog"]]) {
      await world.send("POST", "/fleet/users", {
        Name,
        Password,
        Role: "deployer",
        Stacks: [stack],
      });
    }
    const { page, context, complaints } = await visitor(browser, 1440);
    await page.goto(world.link());
    await page.waitForSelector("[data-link=live]");
    const enter = async (name: string) => {
      await page.fill("input[name=name]", name);
      await page.fill("input[name=password]", Password);
      await page.click("button:text-is('Log in')");
      await page.waitForSelector(`a:text-is('${name}')`);
    };
    const typeDraft = async () => {
      await openPage(page, world, "#/stacks/new");
      await page.fill(".cm-content", "services: {} # unsent");
    };
    const hasDraft = () => page.evaluate(() => JSON.stringify(sessionStorage).includes("unsent"));

    await t.step("a variable keeps its mark while its name is typed", async () => {
      await openPage(page, world, "#/stacks/new");
      await page.fill("input[placeholder=shop]", "bank");
      const web = "{image: 'nginx:1', command: [plain-word], environment: [PIN, MODE=fast]}";
      await page.fill(".cm-content", `services: {web: ${web}}`);
      await page.click("text=Add a variable");
      await page.getByLabel("Secret").check();
      await page.getByLabel("Name of the variable").pressSequentially("PIN");
      assert.ok(await page.getByLabel("Secret").isChecked());
      await page.getByLabel("Value of PIN").fill("marked-value");
      await page.waitForSelector("[data-plan]:has-text('bank_web')");
      await page.click("button:text-is('Deploy')");
      await page.waitForSelector("h1:has-text('bank')");
    });

    await t.step("Show values shows all but the marked variable", async () => {
      const { ID, Spec } = world.store.byName("service", "bank_web")!;
      assert.ok(Spec.TaskTemplate?.ContainerSpec?.Env?.includes("PIN=marked-value"));
      await openPage(page, world, `#/service/${ID}`);
      await page.waitForSelector("li:has-text('MODE=(hidden)')");
      assert.doesNotMatch(await page.content(), /plain-word/);
      await page.click("text=Show values");
      await page.waitForSelector("li:has-text('MODE=fast')");
      assert.match(await page.innerText("main"), /plain-word[^]*PIN=\(hidden\)/);
    });

    await t.step("a log-out in any tab ends the draft", async () => {
      await typeDraft();
      assert.ok(await hasDraft());
      const other = await context.newPage();
      await other.goto(world.url);
      await other.click("button:has-text('Log out')");
      await page.waitForSelector("text=You are not logged in");
      assert.ok(!await hasDraft());
      await enter("ann");
      await typeDraft();
      await page.click("button:has-text('Log out')");
      await page.waitForSelector("text=You are not logged in");
      assert.ok(!await hasDraft());
    });

    await t.step(
      "after a session's end, only its person gets the draft and the tables",
      async () => {
        const endSession = async () => {
          await world.send("DELETE", "/fleet/users/ann/sessions", undefined);
          await page.waitForSelector("text=Your session has ended");
        };
        await enter("ann");
        await typeDraft();
        await endSession();
        await enter("ann");
        await page.waitForSelector(".cm-content:has-text('unsent')");
        await openPage(page, world, "#/services");
        await page.waitForSelector("tr:has-text('bank_web')");
        await endSession();
        // Until the snapshot arrives, the page shows what it has in its memory.
        const snapshot = Promise.withResolvers<void>();
        await page.route(
          "**/live/snapshot",
          (route) => snapshot.promise.then(() => route.continue()),
        );
        await enter("tom");
        // The page polls the problems, so by the second answer it has drawn its data.
        await page.waitForResponse(/fleet\/problems/);
        await page.waitForResponse(/fleet\/problems/);
        assert.doesNotMatch(await page.innerText("body"), /bank_web/);
        assert.ok(!await hasDraft());
        snapshot.resolve();
        await page.waitForSelector("[data-link=live]");
      },
    );
    assert.deepEqual(complaints, []);
  } finally {
    await browser.close();
    await world.close();
  }
});

Deno.test("a limited account gets every page without a refusal, and without another app", async () => {
  const [browser, world] = [await launchBrowser(), await pageWorld()];
  try {
    await deploySamples(world);
    breakSamples(world);
    const page = await browser.newPage();
    const refused: string[] = [];
    page.on("response", (answer) => answer.status() === 403 && refused.push(answer.url()));
    await logInAsFriend(page, world);
    const others = [...world.store.all("service")].map(({ Spec }) => Spec.Name!)
      .filter((name) => !name.startsWith("shop_"));
    for (const hash of Object.values(friendPages(world))) {
      await openLoaded(page, world, hash);
      const text = await page.innerText("body");
      assert.deepEqual(others.filter((name) => text.includes(name)), [], hash);
    }
    await openLoaded(page, world, "#/");
    assert.equal(await page.locator("[data-app]").count(), 1);
    assert.deepEqual(refused, []);
  } finally {
    await browser.close();
    await world.close();
  }
});

Deno.test("a page that loses its manager continues on another one", async () => {
  const browser = await launchBrowser();
  await using _ = { [Symbol.asyncDispose]: () => browser.close() };
  const live = (page: Page) => page.waitForSelector("[data-link=live]");
  const second = await pageWorld();
  // The browser resolves every name that ends in `localhost` to this machine, so `h2.localhost`
  // can stand for another host.
  const away = (url: string) => url.replace("127.0.0.1", "h2.localhost");
  const first = await pageWorld({
    other: (role) => away(role === null ? second.url : second.link(role as "operator")),
  });
  try {
    const { page: tab } = await visitor(browser, 1440);
    const others = tab.waitForResponse(/live\/elsewhere/);
    await tab.goto(first.link());
    await live(tab);
    await (await others).finished();
    await tab.goto(`${first.url}/#/nodes`);
    first.network.cut();
    await tab.waitForSelector(".banner:has-text('this page moves there')");
    await tab.waitForURL(`${away(second.url)}/#/nodes`);
    await live(tab);
    assert.equal(await tab.textContent("h1"), "Machines");
    await tab.context().close();
  } finally {
    await first.close();
    await second.close();
  }
});
