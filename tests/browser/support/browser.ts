import { type Browser, type BrowserContext, chromium, type Page } from "playwright-core";

/** Debian's Chromium; scripts/setup.ts installs it. */
const CHROMIUM = "/usr/bin/chromium";
const WITHOUT_NETLINK = `${import.meta.dirname}/without_netlink.py`;

/**
 * How long Chromium may run before it is killed. If Chromium hangs, a browser call without a timeout
 * then fails and names its step, before the job's own deadline ends the test.
 */
const LIFETIME_MS = 12 * 60_000;

/**
 * Starts Chromium in the network namespace of a lab host, so that it reaches servers on the host's
 * loopback address. Without `namespace`, it runs in this process's network namespace.
 */
export async function launchBrowser(namespace?: string): Promise<Browser> {
  const folder = await Deno.makeTempDir({ prefix: "fleet-browser-" });
  const enter = namespace ? `nsenter --net=/run/netns/${namespace} ` : "";
  const script = `${folder}/chromium`;
  const pid = `${folder}/pid`;
  const start = `exec ${enter}python3 "${WITHOUT_NETLINK}" ${CHROMIUM} "$@"`;
  await Deno.writeTextFile(script, `#!/bin/sh\necho $$ >${pid}\n${start}\n`);
  await Deno.chmod(script, 0o755);
  const browser = await chromium.launch({
    executablePath: script,
    // Tests run as root, and containers have a small /dev/shm.
    args: ["--no-sandbox", "--disable-dev-shm-usage", "--force-color-profile=srgb"],
  });
  const end = () => Deno.kill(Number(Deno.readTextFileSync(pid)), "SIGKILL");
  const timer = setTimeout(end, LIFETIME_MS);
  browser.on("disconnected", () => {
    clearTimeout(timer);
    void Deno.remove(folder, { recursive: true }).catch(() => {});
  });
  return browser;
}

/**
 * Opens a page of `server` and records events that must not occur: script errors, Content Security
 * Policy violations, and requests to other servers.
 */
export async function newPage(
  context: BrowserContext,
  server = "127.0.0.1",
): Promise<{ page: Page; complaints: string[] }> {
  const complaints: string[] = [];
  const page = await context.newPage();
  page.on("pageerror", (error) => complaints.push(`error: ${error.message}`));
  page.on("console", (message) => {
    const text = message.text();
    if (/Content Security Policy|Refused to|violates/i.test(text)) {
      complaints.push(`policy: ${text}`);
    }
  });
  page.on("request", (request) => {
    const { hostname, protocol } = new URL(request.url());
    if (protocol.startsWith("http") && hostname !== server) {
      complaints.push(`foreign request: ${request.url()}`);
    }
  });
  return { page, complaints };
}
