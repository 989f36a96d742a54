/**
 * docs/reference/ contains every label, flag, variable and exit code, and its limits match the
 * code.
 */
import assert from "node:assert/strict";
import { addAgentFlags } from "@/cli/agent_flags.ts";
import { EXIT } from "@/cli/exit_codes.ts";
import { FleetCommand } from "@/cli/fleet_command.ts";
import { verb as policyVerb } from "@/cli/policy/set.ts";
import { verb as updateVerb } from "@/cli/swarm/update.ts";
import { fromRoot, sourceFiles } from "./source_files.ts";
import { REPO_LIMITS } from "./repos/limits.ts";

const textOf = (...pages: string[]): string =>
  pages.map((name) => Deno.readTextFileSync(fromRoot(`docs/reference/${name}.md`))).join("\n");
const PAGE = textOf("command-line", "labels", "settings", "ports", "limits");
const PAGES_WITH_LIMITS = PAGE +
  textOf("domains", "git", "history", "images", "moves-and-copies", "networking");

/**
 * Environment variables that fleet sets for itself or for other programs. The reference does
 * not have to list them.
 */
const OWN_VARIABLES = new Set([
  ...["DOCKER_BUILDKIT", "DOCKER_CONTEXT", "DOCKER_HOST"],
  "FLEET_EXECUTABLE",
  "FLEET_LAB",
  "FLEET_LAB_ROLE",
]);

/** Each limit as a pair: its text in the source code, and its text in the reference. */
const LIMITS: readonly (readonly [code: string, words: string])[] = [
  ["MAX_REPLICAS = 50_000", "| 50,000 |"],
  ["{ secret: 500 * 1024, config: 1000 * 1024 }", "less than 500 KiB, less than 1,000 KiB"],
  ["MAX_ENTRY_BYTES = 1.5 * 1024 * 1024", "| 1.5 MiB |"],
  ["MAX_NAME = 63;", "63; 64; 253 characters"],
  ["MAX_FILE_OBJECT_NAME = 64;", "63; 64; 253 characters"],
  ["MAX_NODE_NAME = 253;", "63; 64; 253 characters"],
  ["MAX_ATTACHMENTS = 4_096", "4,096 on a node"],
  ["MAX_DOMAINS = 100;", "domains of a service | 100 |"],
  ...REPO_LIMITS,
  ["MAX_EXCHANGES = 256;", "apart from followed logs | 256 |"],
  ["MAX_MOVING = 8;", "Up to 8 moves run at once"],
  ["MAX_VOLUMES = 10_000;", "the cluster follows | 10,000 |"],
  ["MAX_PER_NODE = 1_000;", "follows on one node | 1,000;"],
  ["MAX_TOKENS = 1_000", "1,000 that are valid"],
  ["MAX_USERS = 500", "| 500; 50, 32 |"],
  ["MAX_TOKENS = 50;", "| 500; 50, 32 |"],
  ["MAX_SESSIONS = 32;", "| 500; 50, 32 |"],
  ["MAX_AUDIT_ENTRIES = 2_000", "newest 2,000 entries"],
  ["MAX_HISTORY = 4_096", "newest 4,096 events"],
  ["MAX_TASKS = 1_024", "| 1,024 |"],
  ["MAX_FOLLOWED = 1_024", "| 1,024 |"],
  ["MAX_CONNECTIONS = 8_192", "8,192 on a node"],
  ["MAX_FLOWS = 4_096", "4,096 on a node"],
  ["MAX_STREAMS = 256", "256, 64 on a node"],
  ["MAX_TERMINALS = 64", "256, 64 on a node"],
  ["MAX_BODY_BYTES = 8 * 1024 * 1024", "| 8 MiB; 64 |"],
  ["MAX_JSON_DEPTH = 64", "| 8 MiB; 64 |"],
  ["MAX_BYTES = 4 * 1024 * 1024", "| 4 MiB; 200 |"],
  ["MAX_INCLUDED_FILES = 200", "| 4 MiB; 200 |"],
  ["MAX_FILE_CHARS = 1024 * 1024", "| 1,048,576 characters |"],
  ["MAX_OF_WORKER = 500", "on one worker | 500 |"],
  ["LOST_AFTER_MS = 10 * 60_000", "after 10 minutes, other nodes get copies"],
  ["MAX_HOSTS = 9;", "| 9 |"],
  ["MAX_MOVES_PER_MINUTE = 1_000", "1 to 1,000"],
  ["DEFAULT_MOVES_PER_MINUTE = 10", "`--moves-per-minute` | 10 |"],
  ["DEFAULT_DRAIN_MS = 10_000", "`10s` unless set"],
  ["MAX_DRAIN_MS = 10 * 60_000", "at most 10 minutes"],
  ["FREE_PORTS = { first: 30_000, last: 32_767 }", "30000 to 32767"],
  ["CLOSED_GRACE_MS = 2_000", "2 s after the connection broke"],
  ["AGENT_GRACE_MS = 45_000", "stay for 45 s"],
  ["KILLED_GRACE_MS = 15_000", "stay for 15 s"],
  ["RESTART_GRACE_MS = 90_000", "stay for 90 s"],
  ["ASK_AFTER_LEADER_CHANGE_MS = 10_000", "elsewhere after 12 s"],
  ["BACKOFF_LIMIT_MS = 5 * 60_000", "up to 5 minutes"],
  ["BACKOFF_FREE_RESTARTS = 5", "sixth failure in a row"],
  ["ROTATE_EVERY_MS = 12 * 3600_000", "every 12 hours"],
];

/** The cells of all table rows in a section and its sub-sections. */
function rows(heading: string, page: string = PAGE): string[][] {
  const [, section = ""] = page.split(`\n${heading}\n`);
  const end = new RegExp(`^#{1,${heading.indexOf(" ")}} `, "m").exec(section)?.index;
  return section.slice(0, end).split("\n").filter((line) => /^\| [^-]/.test(line))
    .map((line) => line.slice(2, -2).split(" | ").map((cell) => cell.trim()));
}

const codes = (text = "") => [...text.matchAll(/`([^`]+)`/g)].map(([, code]) => code!);

function flagsOf(command: FleetCommand): string[] {
  return command.options.map(({ long }) => long!).sort();
}

/** All source files of the released program, without tests. */
async function sources(): Promise<string[]> {
  const files = (await sourceFiles(["src", "cli", "scripts/self_extracting.ts"]))
    .filter((file) => !/_test\.ts$|\/testing\//.test(file));
  return await Promise.all([...files, "install.sh", "scripts/npm/fleet.cjs"]
    .map((file) => Deno.readTextFile(fromRoot(file))));
}

Deno.test("the reference names every label that people set, and the formats all others", async () => {
  const found = new Set<string>();
  for (const text of await sources()) {
    for (const [, own, other] of text.matchAll(/= "(fleet\.[a-z.]+)"|"(io\.fleet\.[a-z.-]+)"/g)) {
      found.add((own ?? other)!.replace(/\.$/, ""));
    }
  }
  const formats = await Deno.readTextFile(fromRoot("src/FORMATS.md"));
  const named = [...rows("# Labels"), ...rows("## Labels that fleet writes", formats)]
    .flatMap(([label]) => codes(label))
    .map((label) => label.replace(/\.[A-Z]+$/, ""));
  assert.deepEqual([...new Set(named)].sort(), [...found].sort());
});

Deno.test("the reference has each flag of an agent with its variable and default", () => {
  const expected = addAgentFlags(new FleetCommand()).options.map(({ long, description }) => {
    const variable = `FLEET_${long!.slice(2).replaceAll("-", "_").toUpperCase()}`;
    const preset = /\(default (.+)\)/.exec(description)?.[1];
    return [long, variable, /^(off|the machine's host name)$/.test(preset ?? "off") ? "" : preset];
  });
  const [, ...table] = rows("## Settings of an agent");
  assert.deepEqual(
    table.map(([flag, variable, preset]) => [
      ...codes(flag),
      ...codes(variable),
      codes(preset)[0] ?? "",
    ]),
    expected,
  );
});

Deno.test("the reference has each setting of the cluster", () => {
  const update = new FleetCommand();
  const policy = new FleetCommand();
  updateVerb.define(update);
  policyVerb.define(policy);
  const named = rows("## Settings of the cluster").flatMap(([flag]) => codes(flag));
  assert.deepEqual(named.sort(), [...flagsOf(update), ...flagsOf(policy)].sort());
});

Deno.test("the reference names every variable that fleet reads", async () => {
  const pattern = /\b(?:FLEET|COMPOSE|DOCKER)_[A-Z_]*[A-Z]\b(?!_)/g;
  const read = new Set((await sources()).flatMap((text) => text.match(pattern) ?? []));
  const named = new Set(PAGE.match(pattern));
  const internal = (name: string) => OWN_VARIABLES.has(name) || name.startsWith("DOCKER_RESOURCE");
  assert.deepEqual([...read].filter((name) => !named.has(name) && !internal(name)), []);
  const agent = new Set(rows("## Settings of an agent").flatMap(([, name]) => codes(name)));
  assert.deepEqual([...named].filter((name) => !read.has(name) && !agent.has(name)), []);
});

Deno.test("the reference has all exit codes", () => {
  const [, ...table] = rows("## Exit codes");
  assert.deepEqual(table.map(([code]) => Number(code)), Object.values(EXIT));
});

Deno.test("the limits of the reference are those of the code", async () => {
  const all = (await sources()).join("\n");
  for (const [code, words] of LIMITS) {
    assert(
      all.includes(code),
      `the code no longer has "${code}": change the reference, too`,
    );
    assert(PAGES_WITH_LIMITS.includes(words), `the reference no longer has "${words}"`);
  }
});
