import { hasControlCharacters } from "@/src/model/names.ts";
import { clientTls } from "@/src/client/client_tls.ts";
import { connect, DEFAULT_HOST, sshDestination } from "@/src/client/client.ts";
import type { GroupFlags } from "../compose/group.ts";
import { chosenContext, DEFAULT_CONTEXT, readContexts } from "../context/store.ts";
import type { CliEnvironment } from "../environment.ts";

/** Timeout for fetching names. It is short, because a user is waiting at the keyboard. */
const TIMEOUT_MS = 1_500;

export interface Candidate {
  readonly value: string;
  readonly help: string;
}

/** The flags that select which agent to connect to. */
export interface Chosen {
  host?: string;
  context?: string;
}

type Row = Readonly<Record<string, unknown>>;
interface Kind {
  readonly path: string;
  readonly names: (row: Row) => readonly (string | undefined)[];
  readonly about?: (row: Row) => string;
}

const at = (row: unknown, ...keys: string[]): string | undefined => {
  let value = row;
  for (const key of keys) value = (value as Row | undefined)?.[key];
  return typeof value === "string" ? value : undefined;
};
const named = (path: string): Kind => ({ path, names: (row) => [at(row, "Spec", "Name")] });

/**
 * Rejects names that the completion scripts would misread: a line break splits a name into several
 * candidates, a leading dash makes it a flag, and `:files` is an instruction to the script.
 */
const isCandidate = (name: string) => !/^[-:]/.test(name) && !hasControlCharacters(name);
const oneLine = (text: string) => hasControlCharacters(text) ? "" : text;

const STACK_LABEL = "com.docker.stack.namespace";
/** For each kind of object: the API path that lists the objects, and how to read their names. */
const KINDS: Readonly<Record<string, Kind>> = {
  service: {
    ...named("/services"),
    about: (row) => at(row, "Spec", "TaskTemplate", "ContainerSpec", "Image") ?? "",
  },
  node: {
    path: "/nodes",
    names: (row) => [at(row, "Spec", "Name") || at(row, "Description", "Hostname")],
    about: (row) => at(row, "Status", "State") ?? "",
  },
  secret: named("/secrets"),
  config: named("/configs"),
  network: { path: "/networks", names: (row) => [at(row, "Name")] },
  task: { path: "/tasks", names: (row) => [at(row, "ID")] },
  token: { path: "/fleet/tokens", names: (row) => [at(row, "ID")] },
  // Named `person` rather than `user`: otherwise a service's `--user` flag would complete to
  // account names, although it takes a user inside the container.
  person: {
    path: "/fleet/users",
    names: (row) => [at(row, "Name")],
    about: (row) => at(row, "Role") ?? "",
  },
  stack: { path: "/services", names: (row) => [at(row, "Spec", "Labels", STACK_LABEL)] },
};

/**
 * Returns the kind of object that an argument or flag refers to. `word` is the name of a flag, or
 * of an argument such as `<services...>`, `[node]` or `<service=replicas...>`.
 */
export function kindOf(word: string): string | undefined {
  const single = word.replace(/^-+/, "").replace(/=.*$/, "").replace(/-(add|rm)$/, "")
    .replace(/s$/, "");
  return single in KINDS || single === CONTEXT ? single : undefined;
}

/** Contexts come from a local file, not from an agent. */
const CONTEXT = "context";

/**
 * Fetches the names of all objects of one kind. Returns an empty list if the agent cannot be
 * queried or times out.
 */
export async function liveNames(
  kind: string,
  env: CliEnvironment,
  chosen: Chosen,
): Promise<Candidate[]> {
  if (kind === CONTEXT) {
    const contexts = await readContexts(env).then(({ contexts }) => contexts, () => ({}));
    return [DEFAULT_CONTEXT, ...Object.keys(contexts).sort()].map((value) => ({ value, help: "" }));
  }
  const { path, names, about } = KINDS[kind]!;
  const context = await chosenContext(env, chosen).catch(() => undefined);
  const host = context?.host || DEFAULT_HOST;
  // Completion must not prompt for an SSH password.
  if (sshDestination(host) !== undefined) return [];
  const tls = await clientTls(host, env, context?.certPath).catch(() => undefined);
  if (/^(tcp|https):/.test(host) && !tls) return [];
  const client = connect(host, tls);
  try {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    const rows = await client.get<Row[]>(path, { signal });
    const found = new Map<string, string>();
    for (const row of rows) {
      for (const name of names(row)) {
        if (name && isCandidate(name)) found.set(name, oneLine(about?.(row) ?? ""));
      }
    }
    return [...found].sort(([a], [b]) => a < b ? -1 : 1).map(([value, help]) => ({ value, help }));
  } catch {
    return [];
  } finally {
    client.close();
  }
}

/** The services in a project's files, under all profiles. Empty if the files cannot be read. */
export async function projectServices(
  env: CliEnvironment,
  flags: GroupFlags,
): Promise<Candidate[]> {
  if (flags.file?.includes("-")) return [];
  const { readWritten } = await import("../compose/config_written.ts");
  const how = { interpolate: false, resolvesPaths: false };
  const model = await readWritten({ env, warn: () => {} }, flags, [], how).catch(() => undefined);
  return Object.keys(model?.["services"] ?? {}).filter(isCandidate)
    .map((value) => ({ value, help: "" }));
}
