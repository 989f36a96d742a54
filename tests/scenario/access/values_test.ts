/**
 * Calls every route and every command as every role, with default settings, and looks for the
 * markers of `marked_values.ts`. A new route or command may show no value until it is listed here.
 */
import assert from "node:assert/strict";
import { COMMANDS } from "@/cli/commands.ts";
import { FleetCommand } from "@/cli/fleet_command.ts";
import { runCli } from "@/cli/main.ts";
import { refusal } from "@/cli/testing/fake_agent.ts";
import { FakeEnvironment } from "@/cli/testing/fake_environment.ts";
import type { Entries } from "@/cli/verb.ts";
import { schemasOf, tablesIn } from "@/src/model/objects.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import {
  type Account,
  ACCOUNTS,
  type App,
  MarkedCluster,
  markersIn,
  projectOf,
  shopFolder,
} from "./marked_values.ts";
import { pathOf, QUERY } from "./route_paths.ts";

/** The routes whose purpose is to show a spec, a file or a container. */
const ROUTES_WITH_VALUES = [
  /^GET \/(services|tasks|configs)(\/:id)?$/,
  /^GET \/fleet\/stacks\/:stack\/(state$|versions\/:version)/,
  /^GET \/(info|swarm|events|containers\/json|containers\/:id\/json)$/,
];

/** The commands with which a person asks for a spec, a file or a container. */
const COMMANDS_WITH_VALUES = [
  /^(service|task|config) inspect /,
  /^stack export /,
  /^stack history \w+ \d/,
  // These print what Docker and Compose print.
  /^(info|events|compose (events|ps))\b/,
  / --show-values/,
];

/** The rule, written down a second time: which markers an account may read. */
function mayRead(account: Account, marker: string): boolean {
  if (marker.endsWith("secret")) return false;
  if (account === "administrator") return true;
  if (marker.endsWith("marked")) return false;
  if (account === "deployer-of-all") return !marker.startsWith("zqlone");
  return account === "deployer-of-shop" && marker.startsWith("zqshop");
}

const TABLES = tablesIn(schemasOf(FEATURES));
const FOLDER = Deno.makeTempDirSync();
const SOCKET = `${FOLDER}/agent.sock`;
addEventListener("unload", () => Deno.removeSync(FOLDER, { recursive: true }));

/** Whatever a command or a route does, it can start no program and reach only the test's socket. */
function test(name: string, run: (cluster: MarkedCluster) => Promise<void>): void {
  // The client's URLs on a socket have this host.
  const net = [`unix:${SOCKET}`, "127.0.0.1:80"];
  const permissions = { net, write: [FOLDER], read: true, env: true, sys: true };
  Deno.test(name, { permissions }, async () => {
    await Deno.remove(SOCKET).catch(() => {});
    await using cluster = await MarkedCluster.start(SOCKET);
    await run(cluster);
  });
}

interface Found {
  readonly route: string;
  readonly marker: string;
}

/** The names or ids that fit a route, by the word before its first parameter. */
function references({ cli: { api: { store } } }: MarkedCluster, route: string): string[] {
  const kind = /(\w+?)s?\/:/.exec(route)?.[1];
  const table = TABLES.find((name) => name === kind);
  const ids = table ? [...store.all(table)].map(({ ID }) => ID) : [];
  if (ids.length > 0) return ids;
  if (kind === "container") return ["shop-container", "bank-container"];
  return kind === "stack" ? ["shop", "bank"] : ["shop", "bank", "bank_web", "bank_share"];
}

function pathsOf(cluster: MarkedCluster, route: string): string[] {
  if (!route.includes(":")) return [route];
  const versions = route.includes(":version") ? ["1", "3"] : ["1"];
  return versions.flatMap((n) => references(cluster, route).map((one) => pathOf(route, one, n)));
}

/** A request that plans a new version. Other routes take it for one without fields. */
function bodyFor(path: string): string {
  const stack = path.includes("bank") ? "bank" : "shop";
  return JSON.stringify({ ...projectOf(stack, 4), DryRun: true, Resolve: "never" });
}

/** Sends each request with each reference, and returns the markers in the answers. */
async function crawl(
  cluster: MarkedCluster,
  app: App,
  routes: readonly { method: string; path: string }[],
  prefix = "",
): Promise<Found[]> {
  const found: Found[] = [];
  for (const { method: declared, path: pattern } of routes) {
    const method = declared === "ALL" ? "GET" : declared;
    for (const path of pathsOf(cluster, pattern.replace(/\*$/, ":id"))) {
      const body = method === "GET" || method === "HEAD" ? null : bodyFor(path);
      const init = { method, body };
      const response = await app(new Request(`http://fleet${prefix}${path}${QUERY}`, init));
      const route = `${method} ${pattern}`;
      found.push(...markersIn(await response.text()).map((marker) => ({ route, marker })));
      cluster.reset();
    }
  }
  return found;
}

function leaksIn(found: readonly Found[], isAllowed: (marker: string) => boolean): string[] {
  const leaks = found.filter(({ route, marker }) =>
    !isAllowed(marker) || !ROUTES_WITH_VALUES.some((pattern) => pattern.test(route))
  );
  return [...new Set(leaks.map(({ route, marker }) => `${route}: ${marker}`))];
}

const accounts = Object.keys(ACCOUNTS) as Account[];
/** The front passes this route to the engine, so no table has it. */
const INSPECT = { method: "GET", path: "/containers/:id/json" };

test("each route gives each account exactly the values that the rule allows", async (cluster) => {
  const { store, routes } = cluster.cli.api;
  const stored = markersIn(JSON.stringify([...store.all("version"), ...store.all("task")]));
  assert.ok(stored.length > 40, `${stored}`);
  for (const account of accounts) {
    const found = await crawl(cluster, cluster.apiOf(account), [...routes, INSPECT]);
    assert.deepEqual(leaksIn(found, (marker) => mayRead(account, marker)), [], account);
    const seen = new Set(found.map(({ marker }) => marker));
    const withheld = stored.filter((marker) => mayRead(account, marker) && !seen.has(marker));
    assert.deepEqual(withheld, [], account);
  }
});

test("the page gets no more than its account, and never a marked variable", async (cluster) => {
  const own = cluster.ui.routes.filter(({ path }) => /^\/live\/(?!\*|stream)/.test(path));
  const rights = { operator: "administrator", "read-only": "viewer" } as const;
  for (const user of [...accounts, "operator", "read-only"] as const) {
    const account = user === "operator" || user === "read-only" ? rights[user] : user;
    const page = await cluster.pageOf(user);
    const found = [
      ...await crawl(cluster, page, own),
      ...await crawl(cluster, page, cluster.cli.api.routes, "/api"),
    ];
    const isAllowed = (marker: string) => mayRead(account, marker) && !marker.endsWith("marked");
    assert.deepEqual(leaksIn(found, isAllowed), [], user);
    const seesOwn = found.some(({ marker }) => marker === "zqshopvariable");
    assert.equal(seesOwn, mayRead(account, "zqshopvariable"), user);
  }
});

test("a sent alert has no value", async (cluster) => {
  const sent = await cluster.alerts();
  for (const app of ["shop", "bank", "lone"]) assert.ok(sent.includes(app), sent);
  assert.deepEqual(markersIn(sent), []);
});

/** The names for a command's first argument, by a word of the command or of that argument. */
const NAMES: readonly (readonly [RegExp, readonly string[]])[] = [
  [/^(compose|up|down)\b/, ["web"]],
  [/^config\b/, ["shop_site", "bank_site", "lone"]],
  [/^secret\b/, ["shop_key"]],
  [/^repo\b/, ["home"]],
  [/^volume\b/, ["bank_share"]],
  [/stack|app/, ["shop", "bank"]],
  [/node/, ["h1"]],
  [/service|task|name/, ["shop_web", "bank_web", "lone"]],
];

function argumentsFor(path: readonly string[], command: FleetCommand): string[][] {
  const [first, second] = command.registeredArguments;
  if (!first) return [[]];
  const subject = `${path.join(" ")} ${first.name()}`;
  const [, names = ["shop"]] = NAMES.find(([pattern]) => pattern.test(subject)) ?? [];
  return [
    ...first.required ? [] : [[]],
    ...second?.required ? [] : names.map((name) => [name]),
    ...second ? names.map((name) => [name, "1"]) : [],
  ];
}

/** Each command that talks to an agent, with each list of arguments and each form of output. */
async function* commandLines(entries: Entries, before: string[] = []): AsyncGenerator<string[][]> {
  for (const [name, { verbs, load, local }] of Object.entries(entries)) {
    if (local) continue;
    const path = [...before, name];
    if (verbs) yield* commandLines(verbs, path);
    if (!load) continue;
    const command = new FleetCommand().enablePositionalOptions().command(name) as FleetCommand;
    (await load()).verb.define(command);
    const has = (flag: string) => command.options.some(({ long }) => long === flag.split("=")[0]);
    const always = ["--yes", "--detach"].filter(has);
    const flags = ["--dry-run", "--format=json", "--pretty"].filter(has);
    const forms = [[], ...flags.map((flag) => [flag])];
    if (has("--show-values")) forms.push(["--show-values", ...["--dry-run"].filter(has)]);
    yield argumentsFor(path, command).flatMap((args) =>
      forms.map((form) => [...path, ...always, ...form, ...args])
    );
  }
}

/** A command that follows the cluster is interrupted after this many requests. */
const MAX_REQUESTS = 25;

async function outputOf(cluster: MarkedCluster, words: readonly string[]): Promise<string> {
  const variables = { FLEET_HOST: cluster.cli.agent.host };
  const edit = (text: string) => text.replace("written3", "written4");
  const env = new FakeEnvironment({ variables, files: shopFolder(), edit });
  let requests = 0;
  cluster.intercept = () => {
    if (++requests < MAX_REQUESTS) return undefined;
    env.interrupt();
    return refusal(400, "the test has seen enough");
  };
  await runCli(words, env);
  cluster.reset();
  return env.out.text + env.err.text;
}

/** A command line without the flags that change nothing about its values. */
const plainLine = (words: readonly string[]): string =>
  words.filter((word) => !/^--(?!show-values)/.test(word)).join(" ");

function mayPrint(account: Account, line: string, marker: string): boolean {
  // These print the person's own files.
  if (/^(stack|compose) config/.test(line)) return marker.startsWith("zqshop");
  if (line.includes("--show-values") && marker.endsWith("marked")) return false;
  return mayRead(account, marker) && COMMANDS_WITH_VALUES.some((pattern) => pattern.test(line));
}

test("a command prints a value only on request, and only where the rule allows", async (cluster) => {
  const leaks: string[] = [];
  const printed = new Set<string>();
  const run = async (account: Account, words: readonly string[]) => {
    cluster.account = account;
    const line = plainLine(words);
    const markers = markersIn(await outputOf(cluster, words));
    for (const marker of markers) {
      printed.add(`${account}: ${line}: ${marker}`);
      if (!mayPrint(account, line, marker)) leaks.push(`${account}: ${words.join(" ")}: ${marker}`);
    }
    return markers.length > 0;
  };
  for await (const lines of commandLines(COMMANDS)) {
    for (const [index, words] of lines.entries()) {
      // The others run each command once, and in each form that shows an administrator a value.
      const hasValues = await run("administrator", words);
      if (index > 0 && !hasValues) continue;
      for (const account of accounts.slice(1)) await run(account, words);
    }
  }
  assert.deepEqual(leaks, []);
  const plans = ["up", "compose up", "stack deploy", "stack diff", "stack rollback"];
  for (const plan of plans) {
    const line = `deployer-of-shop: ${plan} --show-values`;
    const shows = (kind: string) =>
      [line, `${line} shop`].some((one) => printed.has(`${one}: zqshop${kind}`));
    assert.ok(["variable", "command", "health", "label"].every(shows), line);
  }
});
