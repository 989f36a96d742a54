/** The dashboard of a lab's first host. */
import type { BrowserContext, Page } from "playwright-core";
import { UI } from "../../lab/support/dashboard_attacks.ts";
import type { FleetLab } from "../../lab/support/fleet_lab.ts";
import { newPage } from "./browser.ts";

export const TIMEOUT_MS = 120_000;

export async function link(lab: FleetLab, ...flags: string[]): Promise<string> {
  return (await lab.fleet("h1", "ui", "-q", ...flags)).trim();
}

export async function logIn(context: BrowserContext, url: string) {
  const opened = await newPage(context);
  opened.page.setDefaultTimeout(TIMEOUT_MS);
  await opened.page.goto(url);
  await opened.page.waitForSelector("[data-link=live]");
  return opened;
}

export const open = async (page: Page, hash: string) => {
  await page.goto(`${UI}/${hash}`);
  await page.waitForSelector("main h1");
};
