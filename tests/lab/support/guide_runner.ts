/** Runs the guide's blocks of commands on a lab. */
import assert from "node:assert/strict";
import type { Output } from "@/src/adapters/lab_hosts/process.ts";
import { type Block, linesNotIn } from "../../support/guide_blocks.ts";
import type { FleetLab } from "./fleet_lab.ts";

/** Runs a shell script on a host that a block's annotation names. */
export type Shell = (host: string, script: string) => Promise<Output>;

/** Shell variables that a code block in the guide passes on to later blocks on the same page. */
const KEPT = ["token", "manager"];
/**
 * Shell variables that select an agent. They are passed on to later blocks like those in `KEPT`,
 * but only from code blocks that run on the local machine (`on: here`).
 */
const KEPT_HERE = ["DOCKER_HOST", "FLEET_HOST"];

/** Replaces the guide's example values with this lab's actual values. */
function asHere(script: string, lab: FleetLab): string {
  const { address } = lab.host("h1");
  return script.replaceAll(/10\.77\.0\.1|192\.168\.10\.5/g, address)
    .replaceAll("192.168.10.250", address.replace(/\d+$/, "250"))
    .replaceAll(/SWMTKN-1-\S*…/g, "$(fleet join-token -q worker)");
}

function scriptOf({ file, script, fails }: Block): string {
  if (file) {
    return `mkdir -p "$(dirname ${file})"; cat >${file} <<'END_OF_FILE'\n${script}END_OF_FILE`;
  }
  return fails ? `set +e; (set -e\n${script}); [ $? != 0 ] || exit 1` : script;
}

/**
 * Runs a code block from the guide on each of the block's hosts, checks the output and returns it.
 * A page begins in `folder`. The block sees the folder and the shell variables that earlier blocks
 * have passed on.
 */
export async function runBlock(
  lab: FleetLab,
  block: Block,
  folder: string,
  shell: Shell,
): Promise<string> {
  let said = "";
  const state = `${folder}/${block.page.replaceAll("/", "_")}.state`;
  for (const name of block.hosts) {
    const here = name === "here";
    const address = lab.host(here ? "h1" : name).address;
    const script = `cd ${folder}; [ ! -f ${state} ] || . ${state}; ADDRESS=${address}
set -e
${asHere(scriptOf(block), lab)}
set +e
for name in ${[...KEPT, ...here ? KEPT_HERE : []].join(" ")}; do
  eval "[ -z \\"\\$$name\\" ] || printf \\"export $name='%s'\\n\\" \\"\\$$name\\""
done >${state}
echo "cd '$PWD'" >>${state}`;
    const output = await shell(name, script);
    assert.equal(
      output.code,
      0,
      `${block.page}:${block.line} on ${name}:\n${output.stdout}${output.stderr}`,
    );
    said += output.stdout + output.stderr;
  }
  if (block.expect) assert.match(said, block.expect, `${block.page}:${block.line}:\n${said}`);
  const lacking = linesNotIn(said, block.shown).join("\n");
  assert(!lacking, `${block.page}:${block.line} shows:\n${lacking}\nbut the output is:\n${said}`);
  return said;
}
