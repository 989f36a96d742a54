import axe from "axe-core";
import type { Page } from "playwright-core";

/** Finds the accessibility problems of a page with axe-core, however minor. */
export async function violations(page: Page): Promise<readonly string[]> {
  // Inject axe-core through the browser's debugger, because the page's Content Security Policy
  // blocks third-party scripts.
  await page.evaluate(axe.source);
  return await page.evaluate(async () => {
    const { axe } = globalThis as unknown as {
      axe: {
        run(context: unknown): Promise<{
          violations: {
            id: string;
            help: string;
            nodes: { target: string[]; failureSummary: string }[];
          }[];
        }>;
      };
    };
    // Leave out the terminal: the program in it chooses the colours.
    const found = await axe.run({ exclude: [[".xterm"]] });
    return found.violations.map(({ id, help, nodes }) =>
      `${id}: ${help}: ${nodes.slice(0, 3).map((node) => `${node.target} ${node.failureSummary}`)}`
    );
  });
}
