import { must } from "@/src/adapters/lab_hosts/process.ts";
import type { Machine } from "../support/machine.ts";
import { OUTSIDE, type Outside } from "../support/outside.ts";
import { WRITE_SHOP } from "../support/stack.ts";

const TOKEN = "secret-token";
const PORT = 4180;
const SERVER = new URL("../../support/repos/git_http.ts", import.meta.url);

const PUSH = `set -e
git init -q --bare -b main home.git
git init -q -b main work
cd work
${WRITE_SHOP}
git add -A
git -c user.name=t -c user.email=t@example.com commit -q -m change
git push -q ../home.git main`;

/** Serves the stack `shop` in a Git repository, and makes the cluster follow it. */
export async function deployFromGit(manager: Machine, outside: Outside): Promise<void> {
  await must(["sh", "-c", PUSH], { cwd: outside.folder });
  await outside.serve(PORT, SERVER, [outside.folder, OUTSIDE, String(PORT), TOKEN]);
  const url = `http://${OUTSIDE}:${PORT}/home.git`;
  await manager.must(`echo ${TOKEN} >token; fleet repo add --token-file token ${url}`);
}
