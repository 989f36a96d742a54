/** An administrator browses a backup downloads files and puts one back, on real engines. */
import assert from "node:assert/strict";
import { fromRoot } from "@/scripts/run.ts";
import { readTar } from "@/src/base/tar_stream.ts";
import { UI_ARGS } from "../lab/support/dashboard_attacks.ts";
import { HOME } from "../lab/support/home_server/folders.ts";
import { withHomeServer } from "../lab/support/home_server/home_server.ts";
import { idleService } from "../lab/support/home_server/images.ts";
import { quickRepository } from "../support/quick_repository.ts";
import { violations } from "./support/accessibility.ts";
import { launchBrowser } from "./support/browser.ts";
import { link, logIn, open } from "./support/lab_dashboard.ts";

const cwd = `${HOME}/shop`;
const PASSWORD = "a-long-password";

Deno.test("a file of a backup is found and saved, and never rendered", () =>
  withHomeServer("ui-files", { agentArgs: UI_ARGS }, async (server) => {
    await server.form();
    const h1 = server.host("h1");
    const repository = `${h1.labHost.layout.folder}/repository`;
    await quickRepository(repository, PASSWORD);
    const web = idleService("./data:/var/www", "uploads:/uploads");
    await h1.writeProject(cwd, { services: { web }, volumes: { uploads: {} } });
    await h1.sh(
      `mkdir -p data/invoices; echo bill >data/invoices/42.pdf; echo '<h1>hello</h1>' >'data/März "1".html'
      head -c 30M /dev/urandom >data/film.mp4; ln -s film.mp4 data/latest
      echo old rows >data/app.db; echo new rows >data/app.db-wal
      echo ${PASSWORD} >../password; fleet up
      fleet volume repository --password-file ../password ${repository}; fleet stack backup shop`,
      { cwd },
    );
    const browser = await launchBrowser(h1.labHost.layout.namespace);
    await using _ = { [Symbol.asyncDispose]: () => browser.close() };
    const { page, complaints } = await logIn(await browser.newContext(), await link(server.lab));
    const look = async (name: string, selector: string) => {
      await page.waitForSelector(selector);
      await page.screenshot({ path: fromRoot(`dist/screenshots/backup-files-${name}.png`) });
      assert.deepEqual(await violations(page), []);
    };
    const download = async (name: RegExp) => {
      const started = page.waitForEvent("download");
      await page.getByRole("button", { name }).click();
      const file = await started;
      return { name: file.suggestedFilename(), bytes: await Deno.readFile(await file.path()) };
    };

    await open(page, "#/stack/shop");
    await page.click("text=Browse backups…");
    await look("top", "dialog td:has-text('compose.yaml')");
    await page.getByLabel("Open ./data").click();
    await look("folder", "dialog td:has-text('film.mp4')");
    const html = await download(/Download März/);
    assert.match(html.name, /^März .1.\.html$/);
    assert.equal(new TextDecoder().decode(html.bytes), "<h1>hello</h1>\n");
    const film = await download(/Download film\.mp4/);
    assert.deepEqual(film.bytes, await Deno.readFile(h1.path(`${cwd}/data/film.mp4`)));
    assert.match(await page.innerText("dialog"), /such as app\.db has its newest rows/);
    const database = await download(/Download app\.db$/);
    const saved: Record<string, string> = {};
    for await (const { path, body } of readTar(ReadableStream.from([database.bytes]))) {
      saved[path] = await new Response(ReadableStream.from(body)).text();
    }
    assert.equal(database.name, "app.db.tar");
    assert.deepEqual(saved, { "app.db": "old rows\n", "app.db-wal": "new rows\n" });
    const folder = await download(/Download invoices/);
    const paths: string[] = [];
    for await (const { path } of readTar(ReadableStream.from([folder.bytes]))) paths.push(path);
    assert.deepEqual([folder.name, paths], ["invoices.tar", ["invoices", "invoices/42.pdf"]]);

    await h1.sh(`mv ${repository} ${repository}.away`);
    await page.getByRole("button", { name: /Download film\.mp4/ }).click();
    await look("failed", "dialog .failure");
    await h1.sh(`mv ${repository}.away ${repository}`);

    await h1.sh("rm -r data/invoices", { cwd });
    await page.getByLabel("Put back invoices").click();
    await page.getByRole("button", { name: "Put back", exact: true }).click();
    await look("put-back", "dialog p:has-text('1 file added')");
    assert.equal(await Deno.readTextFile(h1.path(`${cwd}/data/invoices/42.pdf`)), "bill\n");
    await page.click("text=Back to the files");
    await page.getByLabel("Only names with").fill("film");
    await page.keyboard.press("Enter");
    await page.waitForSelector("dialog tbody tr:only-child:has-text('film.mp4')");
    assert.match(await h1.sh("fleet audit"), /stack\.download +.*shop/);
    assert.deepEqual(complaints, []);
  }));
