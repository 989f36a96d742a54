/** Lists the names and arguments that the code offers to other programs. */
import { agentOptions } from "@/cli/agent_flags.ts";
import { COMMANDS } from "@/cli/commands.ts";
import { EXIT } from "@/cli/exit_codes.ts";
import { FleetCommand } from "@/cli/fleet_command.ts";
import { runFleet } from "@/cli/testing/fake_environment.ts";
import type { Entry } from "@/cli/verb.ts";
import * as cluster from "@/src/adapters/metrics/cluster_figures.ts";
import * as node from "@/src/adapters/metrics/node_figures.ts";
import { meteredRegistry } from "@/src/adapters/metrics/registry.ts";
import { exchangedContainer, remoteExec } from "@/src/api/front/route_choice.ts";
import { mayPass } from "@/src/api/ui/security.ts";
import { api } from "../scenario/cluster_api.ts";
import { clientSurface } from "./client_surface.ts";
import type { Row } from "./manual_surface.ts";
import { fromRoot, sourceFiles } from "./source_files.ts";
import { News } from "@/src/features/notifications/channel.model.ts";
import { FEATURES } from "@/src/wiring/features.ts";
import { fleetRoutes } from "@/src/api/routes/fleet_routes.ts";

/** Commands are checked with up to this many positional arguments. */
const MAX_ARGUMENTS = 3;

/** Several rows can have the same subject. Only the part that the manual shows is public. */
export async function codeSurface(): Promise<Row[]> {
  return [
    await globalFlags(),
    ...await commands(COMMANDS, "fleet"),
    ["exit codes", ...Object.entries(EXIT).map(([name, code]) => `${name}=${code}`)],
    await installerFlags(),
    ...apiRoutes(),
    ...forwardedRoutes(),
    ...await dashboardRoutes(),
    ...FEATURES.flatMap(({ webhooks = {} }) => Object.keys(webhooks))
      .map((path): Row => ["dashboard POST", ...patterns(path)]),
    ...(await clientSurface()).map(([name, ...items]): Row => [`client ${name}`, ...items]),
    ["webhook", ...Object.keys(News.entries).filter((field) => field !== "ID")],
    ...await variablesAndLabels(),
    ...metrics(),
  ];
}

function flagItems(short: string | undefined, long: string, takesValue: boolean): string[] {
  return [takesValue ? `${long}=` : long, ...(short ? [`${short}/${long}`] : [])];
}

async function globalFlags(): Promise<Row> {
  const { out } = await runFleet(["--help"]);
  const flags = [...out.matchAll(/^ {2}(?:(-\w), )?(--[\w-]+)( <)?/gm)];
  return ["fleet", ...flags.flatMap(([, short, long, value]) => flagItems(short, long!, !!value))];
}

async function commands(entries: Readonly<Record<string, Entry>>, parent: string): Promise<Row[]> {
  const rows: Row[] = [];
  for (const [name, entry] of Object.entries(entries)) {
    const path = `${parent} ${name}`;
    rows.push([parent, name]);
    if (entry.verbs) rows.push(...await commands(entry.verbs, path));
    if (!entry.load) continue;
    // Commander allows a verb to pass flags through only below a parent with positional options.
    const command = new FleetCommand().enablePositionalOptions().command(name) as FleetCommand;
    (await entry.load()).verb.define(command);
    rows.push([
      path,
      ...argumentCounts(command),
      ...command.options.flatMap(({ short, long, required }) =>
        long ? flagItems(short, long, required) : flagItems(undefined, short!, required)
      ),
      ...[...command.words].flatMap(([flag, words]) => words.map((word) => `${flag}=${word}`)),
    ]);
  }
  return rows;
}

/** The numbers of positional arguments that a command accepts. */
function argumentCounts({ registeredArguments: all }: FleetCommand): string[] {
  const min = all.filter(({ required }) => required).length;
  const max = all.at(-1)?.variadic ? Math.max(min, MAX_ARGUMENTS) : all.length;
  return Array.from({ length: max - min + 1 }, (_, more) => `args/${min + more}`);
}

async function installerFlags(): Promise<Row> {
  const script = await Deno.readTextFile(fromRoot("install.sh"));
  const cases = [...script.matchAll(/^ +(-[-\w=* |]+)\)/gm)];
  return ["install.sh", ...cases.flatMap(([, flags]) => flags!.replaceAll("*", "").split(" | "))];
}

/**
 * Returns one path for each word of a parameter such as `:what{logs|top}`. Other parameters become
 * `{}`, because clients do not see their names.
 */
function patterns(path: string): string[] {
  const [parameter, words] = /:\w+\{([\w|-]+)\}/.exec(path) ?? [];
  if (parameter === undefined) return [path.replace(/:\w+(\{[^}]*\})?/g, "{}")];
  return words!.split("|").flatMap((word) => patterns(path.replace(parameter, word)));
}

function apiRoutes(): Row[] {
  const routes = api().routes.flatMap(({ method, path }) =>
    patterns(path).map((path) => ({ method, path }))
  );
  return routes.flatMap(({ method, path }): Row[] => [
    [`API ${method}`, path],
    ...(["read-only", "operator"] as const)
      .filter((role) => mayPass(fleetRoutes(FEATURES), role, method, path))
      .map((role): Row => [`dashboard /api for ${role}, ${method}`, path]),
  ]);
}

/** The front passes these requests to another node. No router lists them, so this function asks. */
function forwardedRoutes(): Row[] {
  const exec = `/exec/${"0".repeat(64)}.${"0".repeat(25)}`;
  const words = ["archive", "attach", "changes", "export", "json", "resize", "start", "wait"];
  return [
    ...["GET", "HEAD", "POST", "PUT"].map((method): Row => [
      `API ${method}`,
      ...words.map((word) => `/containers/{}/${word}`)
        .filter((path) => exchangedContainer(method, path) !== undefined),
    ]),
    ["API /exec/{}", ...words.filter((word) => remoteExec(`${exec}/${word}`) !== undefined)],
  ];
}

/** Reads the routes from the source, because the dashboard's server does not expose its router. */
async function dashboardRoutes(): Promise<Row[]> {
  const text = await textOf(["src/api/ui"]);
  return [...text.matchAll(/\bapp\.(get|post|put|delete|all)\(\s*"([^"]+)"/g)]
    .map(([, method, path]) => [`dashboard ${method!.toUpperCase()}`, ...patterns(path!)]);
}

async function variablesAndLabels(): Promise<Row[]> {
  const text = await textOf(["src", "cli", "scripts/self_extracting.ts"]) +
    await Deno.readTextFile(fromRoot("install.sh"));
  const variables: string[] = [
    ...text.match(/\b(?:(?:FLEET|COMPOSE|DOCKER|XDG|OTEL)_[A-Z_]*[A-Z]|NO_COLOR)\b/g) ?? [],
  ];
  // The agent derives the names of its variables from its flags.
  agentOptions({}, (name) => void variables.push(name));
  const labels = text.matchAll(
    /= "(fleet\.[a-z.]+)"|"((?:io\.fleet|com\.docker\.(?:swarm|stack))\.[a-z.-]+)"/g,
  );
  return [
    ["variables", ...variables.sort()],
    ["labels", ...[...labels].map(([, own, other]) => (own ?? other)!).sort()],
  ];
}

/** The source text under `paths`, without tests and block comments. */
async function textOf(paths: readonly string[]): Promise<string> {
  const files = (await sourceFiles(paths)).filter((file) => !/_test\.ts$|\/testing\//.test(file));
  const texts = await Promise.all(files.map((file) => Deno.readTextFile(fromRoot(file))));
  return texts.join("\n").replace(/^ *\/\*\*[\s\S]*?\*\//gm, "");
}

/** Each metric with its type and labels. */
function metrics(): Row[] {
  const { registry } = meteredRegistry();
  cluster.registerClusterFigures(registry, () => undefined, FEATURES);
  cluster.schedulerCounters(registry);
  node.registerAgentFigures(registry, () => undefined);
  node.registerProcessFigures(registry, { version: "0", commit: "0", denoVersion: "0" });
  node.registerDatabaseFigures(registry, {});
  return registry.getMetricsAsArray().map((metric) => {
    const { labelNames = [] } = metric as { labelNames?: readonly string[] };
    return [
      `metrics ${metric.type}`,
      metric.name,
      ...labelNames.map((l) => `${metric.name}{${l}}`),
    ];
  });
}
