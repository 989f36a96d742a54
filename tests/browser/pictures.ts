/**
 * Takes pictures of the real dashboard on an in-memory cluster with sample apps. Install Debian's
 * chromium and fonts-inter first.
 *
 *     deno task pictures            docs/pictures, for the manual
 *     deno task pictures PATTERN    into dist/screenshots: all STATE-PAGE-THEME-WIDTH that match,
 *                                   such as failing-overview-dark-390
 */
import type { Page } from "playwright-core";
import { bundleUi } from "@/scripts/bundle_ui.ts";
import { fromRoot } from "@/scripts/run.ts";
import { blocksOf, GUIDES } from "../support/guide_blocks.ts";
import { launchBrowser } from "./support/browser.ts";
import { openLoaded, type PageWorld, pageWorld } from "./support/page_world.ts";
import {
  breakSamples,
  deploySamples,
  friendPages,
  logInAsFriend,
  occupySamples,
  samplePages,
  undoSamples,
} from "./support/sample_cluster.ts";

const WIDTH = 1280;

async function takeAll(page: Page, world: PageWorld, pattern: RegExp): Promise<void> {
  const states = {
    empty: () => {},
    healthy: deploySamples,
    undone: undoSamples,
    busy: occupySamples,
    failing: breakSamples,
    friend: () => logInAsFriend(page, world),
  };
  for (const [state, reach] of Object.entries(states)) {
    await reach(world);
    await page.reload();
    const pages = state === "friend" ? friendPages(world) : samplePages(world);
    for (const [name, hash] of Object.entries(pages)) {
      for (const colorScheme of ["light", "dark"] as const) {
        for (const width of [1360, 768, 390]) {
          const file = `${state}-${name}-${colorScheme}-${width}`;
          if (!pattern.test(file)) continue;
          await page.setViewportSize({ width, height: 860 });
          await page.emulateMedia({ colorScheme });
          await openLoaded(page, world, hash);
          await page.screenshot({ path: fromRoot(`dist/screenshots/${file}.png`), fullPage: true });
        }
      }
    }
  }
}

/** The pictures of docs/guides/dashboard.md. The editor has that page's compose file. */
async function takeForManual(page: Page, world: PageWorld): Promise<void> {
  const take = async (name: string, height: number) => {
    await page.setViewportSize({ width: WIDTH, height });
    await page.screenshot({ path: fromRoot(`docs/pictures/${name}.png`) });
  };
  await page.waitForSelector("[data-app=shop] a[href='#/volumes']");
  await page.waitForSelector(".health .tone-ok");
  await page.waitForSelector("text=not healthy", { state: "detached" });
  await take("overview", 760);
  await openLoaded(page, world, "#/stack/shop");
  await take("app", 760);

  const guide = `${GUIDES}/dashboard.md`;
  const blocks = blocksOf(guide, await Deno.readTextFile(fromRoot(guide)));
  await openLoaded(page, world, "#/stacks/new");
  await page.getByLabel("Name", { exact: true }).fill("status");
  await page.fill(".cm-content", blocks.find(({ language }) => language === "yaml")!.script);
  await page.waitForSelector("button:text-is('Deploy'):enabled");
  await take("editor", 560);

  breakSamples(world);
  await openLoaded(page, world, "#/");
  await page.click(".problems li:has-text('shop_worker') >> text=Details");
  await page.waitForSelector("text=DATABASE_URL is not set");
  await take("problems", 620);
}

await bundleUi(fromRoot("dist/ui"));
const [pattern] = Deno.args;
const world = await pageWorld();
const browser = await launchBrowser();
try {
  const page = await browser.newPage({ viewport: { width: WIDTH, height: 900 } });
  if (!pattern) await deploySamples(world);
  await page.goto(world.link());
  await page.waitForSelector("[data-link=live]");
  if (pattern) await takeAll(page, world, new RegExp(pattern));
  else await takeForManual(page, world);
} finally {
  await browser.close();
  await world.close();
}
