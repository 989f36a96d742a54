import { FleetError, kindOf, messageOf } from "@/src/base/errors.ts";
import type { CliEnvironment } from "../environment.ts";

/** A named cluster. */
export interface Context {
  /** The agent's address, as `--host` takes it. */
  readonly host: string;
  readonly description?: string;
  /** Folder with ca.pem, cert.pem and key.pem, for a host on TCP. */
  readonly certPath?: string;
}

interface Contexts {
  readonly current: string;
  readonly contexts: Readonly<Record<string, Context>>;
}

/** The built-in context: this machine's agent. */
export const DEFAULT_CONTEXT = "default";
const NAME = /^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}$/;

function path(env: CliEnvironment): string {
  const folder = env.variable("FLEET_CONFIG") ||
    `${env.variable("XDG_CONFIG_HOME") || `${env.variable("HOME") ?? ""}/.config`}/fleet`;
  return `${folder}/contexts.json`;
}

/**
 * Reads the saved contexts. A missing file means that there are none. An unreadable file is an
 * error: ignoring it could send a command to the wrong cluster.
 * @throws FleetError invalid for an unreadable or damaged file
 */
export async function readContexts(env: CliEnvironment): Promise<Contexts> {
  const file = path(env);
  let bytes: Uint8Array;
  try {
    bytes = await env.readFile(file, "other");
  } catch (error) {
    if (kindOf(error) === "not-found" || !await env.exists(file)) {
      return { current: DEFAULT_CONTEXT, contexts: {} };
    }
    throw new FleetError(
      "invalid",
      `cannot read ${file}: ${messageOf(error)}; make it readable, or name an agent with --host`,
    );
  }
  try {
    const { current, contexts } = JSON.parse(new TextDecoder().decode(bytes)) as Contexts;
    return { current: current || DEFAULT_CONTEXT, contexts: contexts ?? {} };
  } catch (error) {
    throw new FleetError("invalid", `${file} is damaged (${messageOf(error)}): remove it`);
  }
}

export async function writeContexts(env: CliEnvironment, contexts: Contexts): Promise<void> {
  const text = `${JSON.stringify(contexts, null, 2)}\n`;
  await env.replaceFile(path(env), new TextEncoder().encode(text));
}

/** @throws FleetError invalid */
export function checkContextName(name: string): void {
  if (NAME.test(name) && name !== DEFAULT_CONTEXT) return;
  throw new FleetError(
    "invalid",
    `"${name}" is not a valid context name: use letters, digits, _ . -, and not "${DEFAULT_CONTEXT}"`,
  );
}

/** @throws FleetError not-found, listing the existing contexts */
export function findContext({ contexts }: Contexts, name: string): Context | undefined {
  if (name === DEFAULT_CONTEXT) return undefined;
  const found = contexts[name];
  if (found) return found;
  const names = [DEFAULT_CONTEXT, ...Object.keys(contexts).sort()].join(", ");
  throw new FleetError("not-found", `there is no context "${name}"; the contexts are ${names}`);
}

/**
 * The agent that a command talks to; undefined for this machine's agent. The first of these that is
 * set wins: `--host`, `--context`, FLEET_HOST, FLEET_CONTEXT, the current context.
 * @throws FleetError not-found, invalid
 */
export async function chosenContext(
  env: CliEnvironment,
  flags: { readonly host?: string; readonly context?: string },
): Promise<Context | undefined> {
  if (flags.host) return { host: flags.host };
  if (flags.context) return findContext(await readContexts(env), flags.context);
  const host = env.variable("FLEET_HOST");
  if (host) return { host };
  const contexts = await readContexts(env);
  return findContext(contexts, env.variable("FLEET_CONTEXT") || contexts.current);
}
