/** Accounts in the dashboard, on a desktop, a tablet and a phone. This test needs no engine. */
import assert from "node:assert/strict";
import type { Browser, Page } from "playwright-core";
import { bundleUi } from "../../scripts/bundle_ui.ts";
import { fromRoot } from "../../scripts/run.ts";
import { violations } from "./support/accessibility.ts";
import { launchBrowser, newPage } from "./support/browser.ts";
import { openPage, pageWorld } from "./support/page_world.ts";
import type { PageWorld } from "./support/page_world.ts";
import { OPEN_ID_CLIENT, openIdServer } from "../support/open_id_server.ts";
import { codeAt } from "../../src/features/accounts/routes/codes.ts";

const SHOTS = fromRoot("dist/screenshots");
const WIDTHS = [1440, 768, 390] as const;
const STACK = "com.docker.stack.namespace";

/** Opens a page with its own cookies, so that several people can be logged in at once. */
async function visitor(browser: Browser, width: number, scheme: "light" | "dark" = "light") {
  const context = await browser.newContext({
    viewport: { width, height: 900 },
    colorScheme: scheme,
  });
  const { page, complaints } = await newPage(context);
  page.setDefaultTimeout(60_000);
  return { context, page, complaints };
}

async function logIn(page: Page, world: PageWorld, name: string, password: string) {
  await page.goto(world.url);
  await page.fill("input[name=name]", name);
  await page.fill("input[name=password]", password);
  await page.click("button:text-is('Log in')");
}

const confirm = async (page: Page) => {
  await page.click("dialog[open] .buttons button:last-child");
  await page.waitForSelector("dialog[open]", { state: "detached" });
};

/** Submits the dialog and returns the resulting password or token, which is shown only once. */
async function shownOnce(page: Page): Promise<string> {
  await page.click("dialog[open] .buttons button:last-child");
  const text = await page.textContent("dialog[open] .command code");
  await confirm(page);
  return text!;
}

async function check(page: Page, name: string, width: number) {
  await page.screenshot({ path: `${SHOTS}/${name}-${width}.png`, fullPage: true });
  assert.deepEqual(await violations(page), [], `${name} at ${width}`);
  const overflow = await page.evaluate(() =>
    document.documentElement.scrollWidth - document.documentElement.clientWidth
  );
  assert.equal(overflow, 0, `${name} scrolls sideways at ${width}`);
}

const service = (world: PageWorld, name: string, stack: string) =>
  world.send("POST", "/services/create", {
    Name: name,
    Labels: { [STACK]: stack },
    TaskTemplate: { ContainerSpec: { Image: "nginx:1" } },
    Mode: { Replicated: { Replicas: 2 } },
  });

Deno.test("people get accounts, log in, and change what their role allows", async (t) => {
  await bundleUi(fromRoot("dist/ui"));
  await Deno.mkdir(SHOTS, { recursive: true });
  const browser = await launchBrowser();
  try {
    for (const width of WIDTHS) {
      await t.step(`at ${width} pixels`, async () => {
        const world = await pageWorld();
        try {
          await everyAction(browser, world, width);
        } finally {
          await world.close();
        }
      });
    }
  } finally {
    await browser.close();
  }
});

Deno.test("an administrator sets up a second factor and a signed webhook", async () => {
  await bundleUi(fromRoot("dist/ui"));
  const [browser, world] = [await launchBrowser(), await pageWorld()];
  try {
    await secondFactor(browser, world);
    await webhook(browser, world);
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

async function everyAction(browser: Browser, world: PageWorld, width: number) {
  const shop = (await service(world, "shop_web", "shop")).ID;
  const blog = (await service(world, "blog_web", "blog")).ID;
  const root = await visitor(browser, width);
  await root.page.goto(world.link());
  await root.page.waitForSelector("[data-link=live]");

  // An administrator adds a deployer.
  await openPage(root.page, world, "#/people");
  await root.page.click("text=Add a person…");
  await root.page.fill("dialog input >> nth=0", "bob");
  await root.page.selectOption("dialog select", "deployer");
  await root.page.waitForSelector("dialog:has-text('Name the stacks')");
  await root.page.fill("dialog input >> nth=1", "shop*");
  await check(root.page, "people-add", width);
  const first = await shownOnce(root.page);
  await root.page.waitForSelector("tr:has-text('bob'):has-text('shop*')");
  await check(root.page, "people", width);

  // The deployer logs in, and sees only what the role allows.
  const bob = await visitor(browser, width);
  await bob.page.goto(world.url);
  await bob.page.waitForSelector("input[name=name]");
  await check(bob.page, "log-in", width);
  await logIn(bob.page, world, "bob", "a wrong password");
  await bob.page.waitForSelector(".failure:has-text('the name or the password is wrong')");
  await logIn(bob.page, world, "bob", first);
  await bob.page.waitForSelector("[data-link=live]");
  assert.equal(await bob.page.locator("nav >> text=People").count(), 0);
  await openPage(bob.page, world, `#/service/${blog}`);
  assert.equal(await bob.page.locator("button:has-text('Restart…')").count(), 0);
  await openPage(bob.page, world, `#/service/${shop}`);
  await bob.page.click("text=Change…");
  await bob.page.fill("dialog textarea >> nth=2", "/:/host");
  await bob.page.click("dialog[open] .buttons button:last-child");
  await bob.page.waitForSelector("dialog .failure:has-text('only administrators may deploy it')");
  await bob.page.fill("dialog textarea >> nth=2", "");
  await bob.page.fill("dialog textarea >> nth=0", "MODE=fast");
  await confirm(bob.page);
  const { Spec } = world.store.get("service", shop)!;
  assert.deepEqual(Spec.TaskTemplate?.ContainerSpec?.Env, ["MODE=fast"]);
  await openPage(bob.page, world, "#/stacks/new");
  await bob.page.fill("input[placeholder=shop]", "shop2");
  await bob.page.fill(".cm-content", "services: {web: {image: 'nginx:1'}}");
  await bob.page.waitForSelector("[data-plan]:has-text('shop2_web')");
  await bob.page.click("button:text-is('Deploy')");
  await bob.page.waitForSelector("h1:has-text('shop2')");
  await openPage(bob.page, world, "#/domains/add");
  await bob.page.selectOption("dialog select", { label: "shop2_web" });
  assert.doesNotMatch(await bob.page.innerText("dialog select"), /blog/);
  await bob.page.fill("dialog input >> nth=0", "shop.lan");
  await confirm(bob.page);
  await bob.page.waitForSelector("[data-plan]:has-text('shop.lan')");
  await bob.page.click("text=Add a variable");
  await check(bob.page, "variables", width);

  // The deployer creates a token, ends another session, and changes the password.
  await openPage(bob.page, world, "#/account");
  await bob.page.click("text=Create a token…");
  await bob.page.fill("dialog input", "ci");
  const token = await shownOnce(bob.page);
  await bob.page.waitForSelector("tr:has-text('ci')");
  const answer = await fetch(`${world.url}/api/services`, {
    headers: { authorization: `Bearer ${token}` },
  });
  assert.equal((await answer.json()).length, 3);
  const phone = await visitor(browser, 390);
  await logIn(phone.page, world, "bob", first);
  await phone.page.waitForSelector("[data-link=live]");
  await openPage(bob.page, world, "#/");
  await openPage(bob.page, world, "#/account");
  await check(bob.page, "account", width);
  await bob.page.click("text=Log out everywhere else");
  await phone.page.waitForSelector("text=Your session has ended");
  await bob.page.click("text=Change the password…");
  const fields = bob.page.locator("dialog input[type=password]");
  await fields.nth(0).fill(first);
  await fields.nth(1).fill("four random new words");
  await fields.nth(2).fill("four random new word");
  await bob.page.waitForSelector("dialog:has-text('The new passwords differ')");
  await fields.nth(2).fill("four random new words");
  await check(bob.page, "account-password", width);
  await confirm(bob.page);
  await bob.page.click("button:has-text('Remove')");
  await bob.page.waitForSelector("text=With a token, a program uses the API");
  await logIn(phone.page, world, "bob", "four random new words");
  await phone.page.waitForSelector("[data-link=live]");

  // Changing the deployer's role ends the deployer's sessions.
  await openPage(root.page, world, "#/");
  await openPage(root.page, world, "#/people");
  await root.page.click("button:has-text('Change…')");
  await root.page.selectOption("dialog select", "viewer");
  await confirm(root.page);
  await root.page.waitForSelector("tr:has-text('viewer')");
  await bob.page.waitForSelector("text=Your session has ended");
  await logIn(bob.page, world, "bob", "four random new words");
  await bob.page.waitForSelector(".chip.read-only");
  await openPage(bob.page, world, `#/service/${shop}`);
  assert.equal(await bob.page.locator("button:has-text('Restart…')").count(), 0);
  await root.page.click("button:has-text('Log out…')");
  await confirm(root.page);
  await bob.page.waitForSelector("text=Your session has ended");
  await root.page.click("button:has-text('New password…')");
  const second = await shownOnce(root.page);
  await logIn(bob.page, world, "bob", second);
  await bob.page.waitForSelector("[data-link=live]");
  await root.page.click("button:has-text('Remove…')");
  await root.page.click("dialog button.danger");
  await root.page.waitForSelector("text=Nobody has an account yet");
  await bob.page.waitForSelector("text=Your session has ended");
  for (const { complaints, context } of [root, bob, phone]) {
    assert.deepEqual(complaints, []);
    await context.close();
  }
}

Deno.test("a maintainer can work with the keyboard alone", async () => {
  await bundleUi(fromRoot("dist/ui"));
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

Deno.test("people log in at an OpenID Connect provider", async () => {
  await bundleUi(fromRoot("dist/ui"));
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
