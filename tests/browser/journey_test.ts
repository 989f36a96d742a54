/** A day's work on a fresh node. After `fleet ui enable`, only the browser changes the cluster. */
import assert from "node:assert/strict";
import type { Page } from "playwright-core";
import { fromRoot } from "@/scripts/run.ts";
import type { LabHost } from "@/src/adapters/lab_hosts/host.ts";
import { STACKS_FOLDER } from "@/src/model/containers/bind_settings.ts";
import { withFleetLab } from "../lab/support/fleet_lab.ts";
import { loadProxyImage } from "../lab/support/proxy_image.ts";
import { LabRegistry, PASSWORD, REGISTRY_SETTINGS, USER } from "../lab/support/registry.ts";
import { until } from "../support/until.ts";
import { followGit } from "./repos/follow.ts";
import { violations } from "./support/accessibility.ts";
import { launchBrowser, newPage } from "./support/browser.ts";
import { submit } from "./support/forms.ts";

const TIMEOUT_MS = 90_000;
/** The host has this image, and its name keeps the lookups in the lab. */
const IMAGE = "127.0.0.1:5000/busybox";
const NOTES = `services:
  web:
    image: ${IMAGE}
    command: httpd -f -p 8000 -h /www
    stop_signal: KILL
    env_file: [.env, web.env]
    configs: [motd]
    volumes:
      - \${ROOT}/data:/data
      - ./www:/www:ro
  inbox:
    image: ${IMAGE}
    command: httpd -f -p 8000 -h /www
    stop_signal: KILL
    ports: ["8081:8000"]
    volumes: [./www:/www:ro]
  report:
    image: ${IMAGE}
    command: "false"
    deploy:
      mode: replicated-job
      restart_policy: {condition: none}
      labels: {fleet.schedule: 0 3 29 2 *}
configs:
  motd: {file: ./motd.txt}
`;
const FILES = {
  "web.env": "COLOUR=blue",
  "motd.txt": "Grüße",
  "www/cgi-bin/notes": `#!/bin/sh
mkdir -p /data
head -c "\${CONTENT_LENGTH:-0}" >>/data/notes
printf 'Content-Type: text/plain\\r\\n\\r\\n'
echo "$TITLE $DB_PASSWORD $COLOUR $(cat /motd):$(cat /data/notes)"`,
};
const INBOX = "http://127.0.0.1:8081/cgi-bin/notes";

Deno.test("the dashboard leads from a fresh node to a restored app and a notification", async (t) => {
  await withFleetLab("journey", 1, async (lab) => {
    const host = lab.host("h1");
    // Lab hosts share the machine's /var/lib.
    await host.exec(["sh", "-c", 'mkdir -p "$0" && mount -t tmpfs own "$0"', STACKS_FOLDER]);
    await Promise.all([
      lab.form(),
      loadProxyImage([host]),
      LabRegistry.start(host),
      host.docker(["tag", "busybox", IMAGE]),
    ]);
    const link = (await lab.fleet("h1", "ui", "enable", "-q")).trim();
    const browser = await launchBrowser(host.layout.namespace);
    try {
      const context = await browser.newContext({ ignoreHTTPSErrors: true });
      const { page, complaints } = await newPage(context, new URL(link).hostname);
      page.setDefaultTimeout(TIMEOUT_MS);
      await page.goto(link);
      for (const [name, step] of Object.entries(STEPS)) {
        if (await t.step(name, () => step(page, host))) continue;
        console.log(await page.innerText("main"), complaints);
        await page.keyboard.press("Escape");
      }
      assert.deepEqual(complaints, []);
    } finally {
      await browser.close();
    }
  }, { engineSettings: REGISTRY_SETTINGS });
});

const STEPS: Record<string, (page: Page, host: LabHost) => Promise<void>> = {
  "an app is deployed with variables and files": deploy,
  "a channel is added, and a scheduled job is run now": failJob,
  "the app gets a domain, and keeps its secret values": addDomain,
  "its data is backed up and restored, and the restore is undone": backUpAndRestore,
  "a config is read, and a registry checks a login": addLogin,
  "a repository is added, paused and given a new token": followGit,
  "the failed job has reached the channel": (_, host) => answers(host, [INBOX], /notes_report/),
};

async function deploy(page: Page, host: LabHost): Promise<void> {
  await go(page, "Apps");
  await page.click("text=Deploy an app…");
  await page.fill("input[placeholder=shop]", "notes");
  await page.fill(".cm-content", NOTES);
  await page.waitForSelector("[data-fault*='ROOT is empty']:has-text('/data:/data')");
  assert.ok(await page.isDisabled("button:text-is('Deploy')"));
  await look(page, "fault");
  await page.click("text=Paste a .env…");
  await submit(page, { Lines: `ROOT=.\nTITLE="My notes"\nDB_PASSWORD='tu$lip'` });
  for (const [name, text] of Object.entries(FILES)) {
    await page.click("text=Add a file");
    await page.fill("[aria-label='New file'] > input", name);
    await page.getByLabel(`Value of ${name}`).fill(text);
  }
  await page.waitForSelector("[data-plan]:has-text('notes_web: is created')");
  assert.doesNotMatch(await page.evaluate(() => JSON.stringify(sessionStorage)), /tu\$lip/);
  await look(page, "editor");
  await page.click("button:text-is('Deploy')");
  await page.waitForSelector("tr:has-text('notes_inbox'):has-text('1 of 1')");
  await page.click("a[aria-label='Terminal in notes_inbox']");
  await page.waitForSelector("[data-terminal=connected]");
  await page.keyboard.type("sleep 4321\n");
  const id = (await host.docker(["ps", "-qf", "name=inbox"])).stdout.trim();
  const sleeps = async () => (await host.docker(["exec", id, "ps"])).stdout.includes("sleep 4321");
  await until("the command runs", sleeps, TIMEOUT_MS);
  await go(page, "Apps");
  await until("the command has ended with its page", async () => !await sleeps(), TIMEOUT_MS);
}

async function failJob(page: Page, host: LabHost): Promise<void> {
  await answers(host, [INBOX], /:/);
  await go(page, "Settings", "Notifications");
  await page.click("text=Add a channel…");
  await page.selectOption("dialog select", "webhook");
  await page.fill("dialog input >> nth=1", INBOX);
  await page.fill("dialog input[type=password]", btoa("a secret that signs the messages"));
  await submit(page);
  await go(page, "Apps", "Schedules");
  await page.click("tr:has-text(', in '):has-text('none yet') >> text=Run now…");
  await submit(page);
  await page.waitForSelector("tr:has-text('notes_report'):has-text('failed')");
  await look(page, "schedules");
}

async function addDomain(page: Page, host: LabHost): Promise<void> {
  await go(page, "Apps", "Domains");
  await page.click("text=Add a domain…");
  await page.selectOption("dialog select", { label: "notes_web" });
  await submit(page, { Name: "notes.lan", Port: "8000" });
  await page.waitForSelector("[data-plan]:has-text('notes_web: replaces 1 task')");
  assert.equal(await page.getByLabel("Value of DB_PASSWORD").inputValue(), "");
  await page.click("button:text-is('Deploy')");
  await answers(host, site(host), /^My notes tu\$lip blue Grüße:$/);
}

async function backUpAndRestore(page: Page, host: LabHost): Promise<void> {
  await answers(host, ["-d", "milk", ...site(host)], /:milk$/);
  await go(page, "Data", "Volumes");
  await page.click("button:text('Set up backups…')");
  await page.check("text=I have stored it");
  await look(page, "set-up");
  await submit(page, { Place: `${host.layout.folder}/backups` });
  await page.click("tr:has-text('notes/data') a:has-text('Backups')");
  await page.click("button:text('Schedule…')");
  await submit(page, { Schedule: "0 3 29 2 *", Daily: "6" });
  await page.waitForSelector("dd:text('6 daily, 5 weekly, 12 monthly')");
  await page.click("text=Back up now…");
  await submit(page);
  await page.click("button:has-text('Restore…')");
  await answers(host, ["-d", ",eggs", ...site(host)], /:milk,eggs$/);
  await page.waitForSelector("dialog :text('of notes_web.1 on h1 returns to')");
  await submit(page);
  await page.waitForSelector("dt:text('Last restore') + dd:has-text('complete')");
  await look(page, "backups");
  await answers(host, site(host), /:milk$/);
  await go(page, "Data", "Volumes");
  await page.click("[data-app=notes] summary:has-text('Replaced data')");
  await look(page, "volumes");
  await page.click("text=Bring back…");
  await submit(page);
  await answers(host, site(host), /:milk,eggs$/);
}

async function addLogin(page: Page, host: LabHost): Promise<void> {
  await go(page, "Data", "Secrets");
  await page.click("a:has-text('notes_motd')");
  await page.waitForSelector("dialog pre:text('Grüße')");
  await submit(page);
  const address = `${host.address}:5000`;
  await go(page, "Data", "Images");
  await page.click("text=Add a login…");
  await assert.rejects(
    submit(page, { Registry: address, User: USER, Password: "wrong" }),
    /was not stored/,
  );
  await submit(page, { Password: PASSWORD });
  await page.click(`text=Remove… ${address}`);
  await submit(page);
}

/** Opens an entry of the menu, and then one of its tabs. */
async function go(page: Page, entry: string, tab: string = entry): Promise<void> {
  await page.click(`#menu a:text-is('${entry}')`);
  await page.click(`.tabs a:text-is('${tab}')`);
}

const site = (
  { address }: LabHost,
) => ["-k", "--resolve", `notes.lan:443:${address}`, "https://notes.lan/cgi-bin/notes"];

/** Waits until curl on the host gets the expected answer. */
async function answers(host: LabHost, args: readonly string[], expected: RegExp): Promise<void> {
  await until(`an answer like ${expected}`, async () => {
    const { stdout } = await host.exec(["curl", "-s", "--noproxy", "*", "-m", "20", ...args]);
    return expected.test(stdout.trim());
  }, TIMEOUT_MS);
}

/** Checks the page's accessibility, and leaves a picture of it. */
async function look(page: Page, name: string): Promise<void> {
  await page.screenshot({ path: fromRoot(`dist/screenshots/journey-${name}.png`), fullPage: true });
  assert.deepEqual(await violations(page), [], name);
}
