import assert from "node:assert/strict";
import type { Page } from "playwright-core";

/** Fills the fields of the open dialog by the start of their labels, and confirms it. */
export async function submit(page: Page, fields: Record<string, string> = {}): Promise<void> {
  const dialog = page.locator("dialog[open]");
  for (const [label, value] of Object.entries(fields)) {
    await dialog.getByLabel(new RegExp(`^${label}`)).fill(value);
  }
  await dialog.locator(".buttons button:last-child").click();
  await page.waitForSelector("dialog[open]:not(:has(.failure))", { state: "detached" });
  assert.deepEqual(await dialog.locator(".failure").allTextContents(), []);
}
