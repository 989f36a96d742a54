/** The steps of people with accounts, on the dashboard of an in-memory cluster. */
import assert from "node:assert/strict";
import type { Browser, Page } from "playwright-core";
import { fromRoot } from "@/scripts/run.ts";
import { violations } from "./accessibility.ts";
import { newPage } from "./browser.ts";
import { openPage, type PageWorld } from "./page_world.ts";

export const SHOTS = fromRoot("dist/screenshots");
const STACK = "com.docker.stack.namespace";

/** Opens a page with its own cookies, so that several people can be logged in at once. */
export async function visitor(browser: Browser, width: number, scheme: "light" | "dark" = "light") {
  const context = await browser.newContext({
    viewport: { width, height: 900 },
    colorScheme: scheme,
  });
  const { page, complaints } = await newPage(context);
  page.setDefaultTimeout(60_000);
  return { context, page, complaints };
}

export async function logIn(page: Page, world: PageWorld, name: string, password: string) {
  await page.goto(world.url);
  await page.fill("input[name=name]", name);
  await page.fill("input[name=password]", password);
  await page.click("button:text-is('Log in')");
}

export const confirm = async (page: Page) => {
  await page.click("dialog[open] .buttons button:last-child");
  await page.waitForSelector("dialog[open]", { state: "detached" });
};

/** Submits the dialog and returns the resulting password or token, which is shown only once. */
export async function shownOnce(page: Page): Promise<string> {
  await page.click("dialog[open] .buttons button:last-child");
  const text = await page.textContent("dialog[open] .command code");
  await confirm(page);
  return text!;
}

export async function check(page: Page, name: string, width: number) {
  await page.screenshot({ path: `${SHOTS}/${name}-${width}.png`, fullPage: true });
  assert.deepEqual(await violations(page), [], `${name} at ${width}`);
  const overflow = await page.evaluate(() =>
    document.documentElement.scrollWidth - document.documentElement.clientWidth
  );
  assert.equal(overflow, 0, `${name} scrolls sideways at ${width}`);
}

export const service = (world: PageWorld, name: string, stack: string) =>
  world.send("POST", "/services/create", {
    Name: name,
    Labels: { [STACK]: stack },
    TaskTemplate: { ContainerSpec: { Image: "nginx:1" } },
    Mode: { Replicated: { Replicas: 2 } },
  });

export async function everyAction(browser: Browser, world: PageWorld, width: number) {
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
  await root.page.waitForSelector("dialog:has-text('Name the apps')");
  await root.page.getByLabel("Apps, with").fill("shop*");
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
  assert.equal(await bob.page.locator("#menu >> text=Settings").count(), 0);
  await bob.page.goto(`${world.url}/#/service/${blog}`);
  await bob.page.waitForSelector("text=No such service");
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
  await bob.page.fill(".cm-content", "services: {web: {image: 'nginx:1', ports: ['8099:80']}}");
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
  assert.equal((await answer.json()).length, 2);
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
  for (const Name of ["backup", "deploy"]) {
    await world.send("POST", "/fleet/users/bob/tokens", { Name, TTL: 3.6e15 });
  }
  const tokens = () => world.store.byName("user", "bob")!.Tokens.map(({ Name }) => Name);
  await openPage(root.page, world, "#/");
  await openPage(root.page, world, "#/people");
  await root.page.click("button:has-text('Tokens…')");
  await root.page.getByLabel("backup, never used").check();
  await check(root.page, "people-tokens", width);
  await confirm(root.page);
  assert.deepEqual(tokens(), ["deploy"]);
  await root.page.click("button:has-text('New password…')");
  await root.page.waitForSelector("dialog:has-text('These tokens end too: deploy.')");
  const second = await shownOnce(root.page);
  assert.deepEqual(tokens(), []);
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
