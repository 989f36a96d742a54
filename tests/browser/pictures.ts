/**
 * Takes pictures of the real dashboard on an in-memory cluster with sample apps. Install Debian's
 * chromium and fonts-inter first.
 *
 *     deno task pictures            docs/dashboard.png
 *     deno task pictures PATTERN    into dist/screenshots: all STATE-PAGE-THEME-WIDTH that match,
 *                                   such as failing-overview-dark-390
 */
import type { Page } from "playwright-core";
import { bundleUi } from "../../scripts/bundle_ui.ts";
import { fromRoot } from "../../scripts/run.ts";
import { launchBrowser } from "./support/browser.ts";
import { openLoaded, pageWorld } from "./support/page_world.ts";
import type { PageWorld } from "./support/page_world.ts";
import { breakSamples, deploySamples, samplePages } from "./support/sample_cluster.ts";

async function takeAll(page: Page, world: PageWorld, pattern: RegExp): Promise<void> {
  const states = { empty: () => {}, healthy: deploySamples, failing: breakSamples };
  for (const [state, reach] of Object.entries(states)) {
    await reach(world);
    await page.reload();
    for (const [name, hash] of Object.entries(samplePages(world))) {
      for (const colorScheme of ["light", "dark"] as const) {
        for (const width of [1440, 768, 390]) {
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

await bundleUi(fromRoot("dist/ui"));
const [pattern] = Deno.args;
const world = await pageWorld();
const browser = await launchBrowser();
try {
  const page = await browser.newPage({
    viewport: { width: 1360, height: 900 },
    deviceScaleFactor: pattern ? 1 : 1.5,
  });
  if (!pattern) await deploySamples(world);
  await page.goto(world.link());
  await page.waitForSelector("[data-link=live]");
  if (pattern) await takeAll(page, world, new RegExp(pattern));
  else {
    await page.waitForSelector("[data-app=shop] a[href='#/volumes']");
    await page.waitForSelector(".health .tone-ok");
    await page.screenshot({ path: fromRoot("docs/dashboard.png") });
  }
} finally {
  await browser.close();
  await world.close();
}
