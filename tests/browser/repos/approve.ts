import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { openPage, type PageWorld } from "../support/page_world.ts";

/** Leaves its repository in the world, so that the later checks of accessibility see it. */
export async function approveFromGit(
  page: Page,
  world: PageWorld,
  confirm: (page: Page) => Promise<void>,
): Promise<void> {
  const body = { Name: "home", URL: "https://git.example.com/ann/home", Approve: true };
  await world.send("POST", "/fleet/repos", body);
  const repo = () => world.store.byName("repo", "home")!;
  const Waiting = ["service shop_web: replaces 2 tasks because of image"];
  const Commit = "4f0c2d9e8b";
  const Stacks = [{ Name: "shop", Folder: "shop", Waiting, Planned: Commit }];
  world.write((tx) => tx.update("repo", { ...repo(), Commit, Stacks }));
  await openPage(page, world, "#/");
  await page.click(".problems li:has-text('Changes in Git wait') >> text=Approve…");
  await page.waitForSelector("dialog:has-text('replaces 2 tasks because of image')");
  await confirm(page);
  assert.equal(repo().Stacks[0]!.Approved, Commit);
  await page.click("text=Deploy again…");
  await confirm(page);
  assert.equal(repo().Wish?.All, true);
  const hook = await fetch(`${world.url}/hooks/home`, { method: "POST" });
  assert.match(await hook.text(), /no repo with this name and secret/);
}
