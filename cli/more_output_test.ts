import assert from "node:assert/strict";
import { COMMANDS } from "./commands.ts";
import { assertGolden, OWN_GOLDEN } from "./testing/golden.ts";
import { answerMore } from "./testing/more_fixture.ts";
import type { Entry } from "./verb.ts";
import { transcript } from "./testing/transcript.ts";

const COMPOSE = `services:
  web: { image: "nginx:1.27", deploy: { replicas: 2 } }
`;
const FILES = {
  "/work/compose.yaml": COMPOSE,
  "/work/site.conf": "listen 81;\n",
  "/work/pass": "a long passphrase\n",
  "/work/old.backup": "sealed",
};
const PASS = ["--passphrase-file", "/work/pass"];

/**
 * Command lines that run in sequence, as if typed by one user. The golden file holds their output.
 */
const CASES: readonly (readonly string[])[] = [
  ["doctor", "--quiet"],
  ["events", "--since", "1h", "--until", "0s"],
  ["events", "--until", "0s", "--format", "{{.Type}} {{.Action}}"],
  ["history", "--format", "table {{.Ago}}\\t{{.App}}\\t{{.Sentence}}"],
  ["stats"],
  ["stats", "shop"],
  ["stats", "shpo"],
  ["stats", "--nodes", "--format", "json"],
  ["stack", "ls", "--format", "{{.Name}} {{.CPU}} {{.Memory}} {{.Disk}}"],
  ["node", "ls", "--format", "table {{.Hostname}}\\t{{.Disk}}"],
  ["audit"],
  ["audit", "-q", "--filter", "object=web2"],
  ["ui", "enable"],
  ["ui", "status"],
  ["ui", "disable"],
  ["ui", "--read-only", "enable"],
  ["ui"],
  ["ui", "--read-only", "--quiet"],
  ["backup", ...PASS, "/work/new.backup"],
  ["backup", "--inspect", ...PASS, "/work/old.backup"],
  ["backup", "/work/new.backup"],
  ["restore", "--dry-run", ...PASS, "/work/old.backup"],
  ["restore", "--yes", ...PASS, "/work/old.backup"],
  ["restore", ...PASS, "/work/old.backup"],
  ["recover", "--dry-run"],
  ["upgrade", "--dry-run"],
  ["upgrade", "--all", "--dry-run"],
  ["restart", "nope"],
  ["restart", "-q", "agent"],
  ["restart", "batch"],
  ["schedule", "ls"],
  ["service", "ps", "sweep"],
  ["stack", "ls"],
  ["stack", "ps", "shop"],
  ["stack", "services", "shop"],
  ["stack", "services", "none"],
  ["stack", "config", "-c", "/work/compose.yaml"],
  ["stack", "diff", "--resolve-image", "never", "-c", "/work/compose.yaml", "new"],
  ["stack", "deploy", "-d", "--resolve-image", "never", "-c", "/work/compose.yaml", "none"],
  ["stack", "export", "shop"],
  ["stack", "outdated"],
  ["stack", "update", "--dry-run", "shop"],
  ["stack", "update", "--schedule", "0 4 * * 0", "shop"],
  ["stack", "rollback", "--data", "shop"],
  ["stack", "history", "shop"],
  ["stack", "history", "shop", "1"],
  ["stack", "edit", "shop"],
  ["stack", "rollback", "shop"],
  ["stack", "rollback", "-d", "-y", "shop"],
  ["stack", "cancel", "shop"],
  ["stack", "rm", "-d", "--yes", "shop"],
  ["up", "--dry-run", "--pull", "never", "-f", "/work/compose.yaml", "-p", "new"],
  ["down", "-p", "none"],
  ["down", "-v"],
  ["context", "create", "office", "--host", "ssh://root@192.168.10.5"],
  ["context", "create", "office", "--host", "ssh://root@192.168.10.5"],
  ["context", "ls"],
  ["context", "show"],
  ["context", "use", "office"],
  ["context", "use", "attic"],
  ["context", "use", "default"],
  ["context", "rm", "office"],
  ["policy", "show"],
  ["policy", "set", "--rebalance", "on-join", "--moves-per-minute", "5"],
  ["policy", "set", "--image-gc", "80%"],
  ["policy", "set"],
  ["token", "create", "--ttl", "1h"],
  ["token", "create", "-q", "--role", "manager"],
  ["token", "ls"],
  ["token", "revoke", "tok1", "nope"],
  ["user", "add", "--role", "maintainer", "eve"],
  ["user", "add", "--sign-on", "eve@example.com", "-q", "eve"],
  ["user", "add", "--role", "owner", "eve"],
  ["user", "ls"],
  ["user", "set", "--role", "deployer", "--stack", "shop-*", "bob"],
  ["user", "set", "bob"],
  ["user", "password", "ann"],
  ["user", "password", "--password-file", "/work/pass", "ann"],
  ["user", "rm", "bob", "nope"],
  ["user", "token", "create", "--name", "ci", "--ttl", "24h", "ann"],
  ["user", "token", "ls"],
  ["user", "token", "ls", "nope"],
  ["user", "token", "rm", "ann", "ci"],
  ["user", "session", "ls", "ann"],
  ["user", "session", "end", "ann"],
  [
    "user",
    "sign-on",
    "set",
    "--client-id",
    "fleet",
    "--rule",
    "web=deployer:a,b",
    "https://id.example.com",
  ],
  ["user", "sign-on", "set", "--client-id", "fleet", "--rule", "ops", "https://id.example.com"],
  ["user", "sign-on", "set", "https://id.example.com"],
  ["user", "sign-on", "show"],
  ["user", "sign-on", "rm"],
  ["service", "create", "-d", "--no-resolve-image", "--name", "new", "nginx:1.27"],
  ["service", "create", "-d", "--mount", "nonsense", "nginx:1.27"],
  ["service", "update", "-d", "--env-add", "COLOR=blue", "web2"],
  ["service", "update", "-d", "nope"],
  ["service", "logs", "web2"],
  ["service", "logs", "--raw", "-t", "web2"],
  ["service", "logs", "nope"],
  ["service", "exec", "nope", "--", "true"],
  ["service", "rebalance", "--dry-run"],
  ["node", "drain", "h10"],
  ["node", "drain", "nope"],
  ["node", "rebalance", "--dry-run", "h1"],
  ["image", "ls"],
  ["image", "inspect", "shop/web:2"],
  ["image", "push", "web:2"],
  ["image", "push", "web:2", "Bad Name"],
  ["image", "rm", "shop/web:2", "nope"],
  ["image", "prune", "--all"],
  ["volume", "ls"],
  ["volume", "inspect", "db_data", "nope"],
  ["volume", "move", "db_data", "h1"],
  ["volume", "move", "-d", "old_data", "h1"],
  ["volume", "move", "db_data"],
  ["volume", "move", "--cancel", "old_data"],
  ["volume", "update", "--copies", "2", "--every", "5m", "db_data"],
  ["volume", "update", "db_data"],
  ["volume", "use-copy", "--yes", "db_data"],
  ["stack", "checkout", "shop"],
  ["stack", "clone", "--dry-run", "shop", "shop-test"],
  ["stack", "open", "shop"],
  ["stack", "failover", "--dry-run", "--all"],
  ["stack", "failover", "blog"],
  ["stack", "failover"],
  ["stack", "home", "nope"],
  ["stack", "standby", "--off", "shop"],
  ["volume", "reset", "db_data"],
  ["volume", "rm", "--yes", "old_data", "nope"],
  ["volume", "prune"],
  ["volume", "prune", "--yes"],
  ["domain", "ls"],
  ["domain", "set", "--email", "ann@example.com", "--authority", "cluster"],
  ["domain", "retry", "photos.example.com/x", "nope"],
  ["domain", "unprotect", "photos.example.com", "nope"],
  ["domain", "root"],
  ["domain", "certificate", "photos.example.com"],
  ["notify", "add", "ntfy", "https://ntfy.example.com/alerts"],
  ["notify", "ls"],
  ["notify", "test", "ntfy"],
  ["notify", "rm", "ntfy"],
  ["user", "reset-factor", "ann"],
  ["floating", "add", "192.168.1.250"],
  ["floating", "ls"],
  ["floating", "rm", "192.168.1.250"],
  ["registry", "ls"],
  ["registry", "login", "-u", "ann", "registry.example.com"],
  ["registry", "login", "--helper", "ecr-login", "https://1.dkr.ecr.eu-west-1.amazonaws.com/v2/"],
  ["registry", "logout", "registry.example.com"],
  ["config", "ls"],
  ["config", "inspect", "site"],
  ["config", "create", "other", "/work/site.conf"],
  ["config", "update", "-d", "site", "/work/site.conf"],
  ["config", "update", "--label-add", "x=y", "site"],
  ["config", "rm", "site", "nope"],
  ["secret", "create", "other", "/work/site.conf"],
  ["secret", "update", "-d", "tls2", "/work/site.conf"],
  ["network", "renumber", "back"],
  ["network", "renumber", "-y", "-d", "--subnet", "10.9.0.0/20", "back"],
  ["network", "share", "proxy"],
  ["network", "share", "-y", "proxy"],
  ["network", "rotate-keys"],
  ["network", "wireguard", "on"],
  ["network", "wireguard", "status"],
  ["network", "wireguard", "off"],
  ["unlock"],
  ["address", "10.0.0.9"],
  ["promote", "h1"],
  ["demote", "h2"],
  ["status"],
  ["ps", "web"],
  ["logs", "web2"],
  ["logs", "--since", "1d", "--format", "json", "web2"],
  ["logs", "wbe2"],
  ["logs"],
  ["machine", "add", "root@192.168.10.7"],
  ["machine", "rm", "nope"],
  ["machine", "ssh", "nope"],
  ["import", "swarm"],
  ["eject", "-f", "-"],
  ["agent", "--metrics-addr", "127.0.0.1:9323"],
  ["completion", "powershell"],
  ["completion", "fish"],
  ["man", "nope"],
  ...[
    ["up", "--hosts", "2"],
    ["status"],
    ["env", "h1"],
    ["exec", "h2", "--", "true"],
    ["cut", "h2", "h3"],
    ["heal", "h2", "h3"],
    ["net", "--loss", "1"],
    ["address", "h2"],
    ["kill", "h3"],
    ["start", "h3"],
    ["pause", "h3"],
    ["resume", "h3"],
    ["demo"],
    ["open"],
    ["down"],
  ].map((words) => ["lab", ...words]),
];

Deno.test("the output of fleet's own verbs matches the golden file", async () => {
  assertGolden("more_output.txt", await transcript(CASES, answerMore, FILES));
});

/**
 * Lists every verb by its full command path. One verb can have several paths, such as `swarm join`
 * and `join`.
 */
function leafVerbs(): { words: string; entry: Entry }[] {
  const found: { words: string; entry: Entry }[] = [];
  const visit = (entries: Readonly<Record<string, Entry>>, before: string) => {
    for (const [name, entry] of Object.entries(entries)) {
      if (entry.verbs) visit(entry.verbs, `${before}${name} `);
      else found.push({ words: `${before}${name}`, entry });
    }
  };
  visit(COMMANDS, "");
  return found;
}

Deno.test("every verb is in a golden file", async () => {
  const folder = new URL("./testdata/", import.meta.url);
  let typed = "";
  const own = OWN_GOLDEN.map((noun) => `../${noun}/testdata/output.txt`);
  for (
    const name of [...own, "output.txt", "more_output.txt", "volume_backups.txt", "stack_data.txt"]
  ) {
    typed += await Deno.readTextFile(new URL(name, folder));
  }
  const verbs = leafVerbs();
  assert(verbs.length > 100);
  const covered = new Set(
    verbs.filter(({ words }) => new RegExp(`^\\$ fleet ${words}( |$)`, "m").test(typed))
      .map(({ entry }) => entry),
  );
  assert.deepEqual(
    verbs.filter(({ entry }) => !covered.has(entry)).map(({ words }) => words),
    [],
  );
});
