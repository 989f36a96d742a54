/** Times the screens of the dashboard in Debian's Chromium. */
import type { Browser, Page } from "playwright-core";
import { launchBrowser } from "../../browser/support/browser.ts";
import type { BenchLab, Timing } from "./bench_lab.ts";
import type { Screen } from "./scene.ts";

const TIMEOUT_MS = 60_000;

/** A browser on the manager, in which the administrator `ann` is logged in. */
export class Dashboard implements AsyncDisposable {
  readonly #lab: BenchLab;
  readonly #browser: Browser;
  readonly #page: Page;
  readonly #url: string;

  private constructor(lab: BenchLab, browser: Browser, page: Page, url: string) {
    this.#lab = lab;
    this.#browser = browser;
    this.#page = page;
    this.#url = url;
  }

  static async open(lab: BenchLab): Promise<Dashboard> {
    const browser = await launchBrowser(lab.fleetLab.host("h1").layout.namespace);
    try {
      const page = await browser.newPage({ viewport: { width: 1280, height: 860 } });
      page.setDefaultTimeout(TIMEOUT_MS);
      const { origin } = new URL(await lab.run("h1", "fleet ui -q"));
      await page.goto(origin);
      await page.locator("form input").first().fill("ann");
      await page.fill("input[type=password]", await lab.run("h1", "cat $ROOT/password"));
      await page.click("button[type=submit]");
      await page.waitForSelector("[data-link=live]");
      return new Dashboard(lab, browser, page, origin);
    } catch (error) {
      await browser.close();
      throw error;
    }
  }

  /** Loads a screen as from a bookmark. The time ends when no part of it is loading. */
  async time({ route, shows }: Screen): Promise<Timing> {
    const path = await this.#lab.run("h1", `source $ROOT/ids; echo "${route}"`);
    await this.#page.goto("about:blank");
    const agentsBefore = this.#lab.agentSeconds();
    await this.#page.goto(`${this.#url}/#/${path}`, { waitUntil: "commit" });
    const ready = await this.#page.waitForFunction((shows) => {
      const isComplete = document.querySelector(shows) && !document.querySelector(".skeleton");
      return isComplete && performance.now();
    }, shows);
    const failures = await this.#page.locator("main .failure").allTextContents();
    if (failures.length > 0) throw new Error(failures.join("\n"));
    const cpuMs = (this.#lab.agentSeconds() - agentsBefore) * 1_000;
    return { ms: Number(await ready.jsonValue()), cpuMs };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#browser.close();
  }
}
