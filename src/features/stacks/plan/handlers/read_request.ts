/**
 * The first step of a plan: parses the compose file of a request, and gathers what stays the same
 * if the plan must be made again.
 */
import type { RouteParts } from "@/src/api/routes/parts.ts";
import { FleetError } from "@/src/base/errors.ts";
import { networkPatterns } from "@/src/core/stack/convert/engine_networks.ts";
import type { PastedProject } from "@/src/core/stack/load/pasted_project.ts";
import { neededServices, type Needs } from "@/src/core/stack/load/unread_files.ts";
import { NETWORK_LABEL } from "@/src/model/networks/network.ts";
import { checkGateOpen } from "@/src/model/upgrade/gate.ts";
import type { DeployRequest, Meaning } from "../../request/request.model.ts";
import type { Source } from "../../records/model/stack.ts";
import { IN_PROCESS } from "../../request/compose_reader.handlers.ts";
import { readAs } from "../../request/read_as.handlers.ts";
import { currentVersion } from "../../versions/core/history.ts";
import { withSecretMarks } from "../../versions/model/version_files.ts";
import type { ComposeReader } from "@/src/api/compose_reader.ts";
import { baseVersion, type PlanInput, sourceOf, startingServices } from "../core/plan_input.ts";
import { digestOf } from "@/src/base/digest.ts";
import { comparedMeaning } from "@/src/core/stack/load/compared_meaning.ts";

/** The maximum length of a compose file, in characters. Compose files are handwritten and small. */
const MAX_FILE_CHARS = 1024 * 1024;
const ENGINE_TIMEOUT_MS = 10_000;

/** @throws FleetError invalid for a mistake in the file */
export async function readRequest(
  parts: RouteParts,
  stack: string,
  request: DeployRequest,
  signal: AbortSignal,
): Promise<PlanInput> {
  const { own, person } = parts;
  if (request.File.length > MAX_FILE_CHARS) {
    throw new FleetError("invalid", `a compose file of more than ${MAX_FILE_CHARS} characters`);
  }
  const base = await readAs(parts, (view) => {
    // A client acts on a plan, as when a takeover stops the containers of Compose.
    checkGateOpen(view);
    return baseVersion(view, stack, request);
  }, signal);
  const { source, parsed } = await readSource(parts, { stack, request, base }, signal);
  const localNetworks = await engineNetworks(parts, networkPatterns(stack, parsed.file), signal);
  const { nodeId } = own.localState();
  return {
    stack,
    request,
    person,
    source,
    parsed,
    base,
    rollbackTo: request.From === undefined ? undefined : base,
    nodeId,
    localNetworks,
  };
}

/** The files as the version will store them, and their parse. */
async function readSource(
  parts: RouteParts,
  { stack, request, base }: Pick<PlanInput, "stack" | "request" | "base">,
  signal: AbortSignal,
): Promise<Pick<PlanInput, "source" | "parsed">> {
  const { reader = IN_PROCESS } = parts;
  const sent = sourceOf(request, base);
  const parsed = await parseSource(reader, stack, sent, request);
  if (!request.Folder || !sent.Project) return { source: sent, parsed };
  // Files cannot say that a variable is secret, so the marks last until the editor removes them.
  const current = await readAs(parts, (view) => currentVersion(view, stack), signal);
  const Project = withSecretMarks(sent.Project, current);
  if (!Project) return { source: sent, parsed };
  const source = { ...sent, Project };
  return { source, parsed: await reader.readProject(stack, source, startingServices(request)) };
}

function parseSource(
  reader: ComposeReader,
  stack: string,
  source: Source,
  request: DeployRequest,
): Promise<PastedProject> {
  const parse = (needs: Needs | undefined) => reader.readProject(stack, source, needs);
  const starting = startingServices(request);
  // `Meaning` is a digest of the stack as the client has parsed it. This parse must give the same.
  if (!request.Meaning) return parse(starting);
  return parseWithMeaning(stack, request.Meaning, starting, parse);
}

/**
 * The networks of this node's engine that match `patterns` and are not the cluster's. If the engine
 * does not answer, the list is empty, because other nodes can still run the stack.
 */
async function engineNetworks(
  { ownEngine }: RouteParts,
  patterns: readonly string[],
  requestSignal: AbortSignal,
): Promise<string[]> {
  const signal = AbortSignal.any([requestSignal, AbortSignal.timeout(ENGINE_TIMEOUT_MS)]);
  try {
    const path = `/networks?filters=${encodeURIComponent(JSON.stringify({ name: patterns }))}`;
    const response = await ownEngine(path, { method: "GET", negotiated: true, signal });
    const networks = await response.json() as { Name: string; Labels?: Record<string, string> }[];
    return networks.filter(({ Labels }) => !Labels?.[NETWORK_LABEL]).map(({ Name }) => Name);
  } catch {
    return [];
  }
}

/** The files do not give the stack that the client has read. It then sends them in another form. */
export class OtherMeaningError extends FleetError {
  constructor(stack: string, options?: ErrorOptions) {
    const sentence =
      `the files of ${stack} mean something else away from their folder: send them as one merged file`;
    super("invalid", sentence, options);
  }
}

/**
 * Compares the manager's parse of the person's files with the digest of what the client has read.
 * Away from their folder the files can mean something else, as when a variable was left out to keep
 * it secret. Returns the result of `parse` if it describes the same stack as the client has read.
 * @param meaning the client's digest, with the services and configs that the digest covers
 * @param starting the services that the request starts; undefined means all
 * @param parse parses the request's files. The services in its argument must have their env files.
 * @throws OtherMeaningError
 */
async function parseWithMeaning(
  stack: string,
  meaning: Meaning,
  starting: Needs | undefined,
  parse: (needs: Needs) => Promise<PastedProject>,
): Promise<PastedProject> {
  let parsed: PastedProject;
  let text: string;
  try {
    // The version must have the files of all these services, because an edit may start them later.
    parsed = await parse({ services: meaning.Services, noDeps: true });
    text = comparedMeaning(stack, parsed.file, meaning.Configs);
  } catch (cause) {
    // The client has parsed the same project, so this failure comes from the form that it has sent.
    throw new OtherMeaningError(stack, { cause });
  }
  const hasAllFiles = neededServices(parsed.file, starting)
    .every((key) => meaning.Services.includes(key));
  const digest = await digestOf(text);
  if (!hasAllFiles || digest !== meaning.Digest) throw new OtherMeaningError(stack);
  return parsed;
}
