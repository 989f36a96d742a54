/** Installs fleet with npm: from a package that is built here, and from a Git repository. */
import assert from "node:assert/strict";
import { packForNpm } from "@/scripts/npm/pack.ts";
import { fromRoot } from "@/scripts/run.ts";
import { Lab } from "@/src/adapters/lab_hosts/lab.ts";
import { must } from "@/src/adapters/lab_hosts/process.ts";

/** The lab that `fleet lab demo` creates. */
const LAB = "demo";
const TIMEOUT_MS = 300_000;

/** Creates a Git repository with the files of this checkout, including uncommitted changes. */
async function repositoryIn(folder: string): Promise<void> {
  const script =
    `mkdir "$1" && git ls-files -co --exclude-standard -z | tar --null -T - -c | tar -C "$1" -x
cd "$1" && git init -q && git add -A && git -c user.name=test -c user.email=test@localhost commit -qm test`;
  await must(["sh", "-ec", script, "sh", folder], { cwd: fromRoot("") });
}

Deno.test("npm and npx install a fleet that works outside the checkout", async (t) => {
  const folder = await Deno.makeTempDir({ prefix: "fleet-npm-" });
  const env = {
    npm_config_prefix: `${folder}/global`,
    npm_config_update_notifier: "false",
    FLEET_CACHE_DIR: `${folder}/cache`,
  };
  const PATH = `${folder}/global/bin:${Deno.env.get("PATH")}`;
  /** Runs commands from the guide in the new repository. */
  const typed = (script: string) =>
    must(["sh", "-ec", script], {
      cwd: `${folder}/repository`,
      env: { ...env, PATH },
      timeoutMs: TIMEOUT_MS,
    });
  try {
    await repositoryIn(`${folder}/repository`);
    await t.step("npm install -g of a package that was built here", async () => {
      await Deno.mkdir(`${folder}/repository/dist`);
      await packForNpm(`${folder}/repository/dist/fleet-npm.tgz`);
      const said = await typed(`
npm install -g ./dist/fleet-npm.tgz
fleet --version
npm uninstall -g @fleet/fleet`);
      assert.match(said, /^fleet version 0\.\d+\.\d+, .*, npm, Deno /m);
    });
    await t.step("npx with the repository", async () => {
      assert.match(
        await typed('npx -y "git+file://$PWD" --version'),
        /^fleet version .*, npm, /,
      );
    });
    await t.step("npm install -g of the repository, and its lab demo", async () => {
      const said = await typed(`
npm install -g "git+file://$PWD"
mv "$PWD" "$PWD-away"
cd /
fleet lab demo`);
      assert.match(said, /\$ fleet lab kill h3[^]*The lab is gone\.\n$/);
    });
  } finally {
    await Lab.remove(LAB);
    await Deno.remove(folder, { recursive: true });
  }
});
