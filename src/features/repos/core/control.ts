import { FleetError } from "@/src/base/errors.ts";
import { printableSentence } from "@/src/base/printable.ts";
import { timeText } from "@/src/model/meta.ts";
import { checkName } from "@/src/model/names.ts";
import {
  checkRepoUrl,
  isOverSsh,
  MAX_STACKS,
  type Repo,
  type RepoSecret,
  repoSecretName,
  type RepoSpec,
  type RepoStack,
} from "../repo.model.ts";
import { shortCommit } from "../repo_state.model.ts";
import { checkData } from "@/src/core/control/file_objects.ts";
import type { ControlContext } from "@/src/core/control/context.ts";
import { find } from "@/src/core/control/lookup.ts";
import type { ControlArgs } from "@/src/core/control/methods.ts";
import { REPO_SECRETS } from "@/src/model/stacks/repo_names.ts";
import { rotateFileObject } from "@/src/core/control/file_versions.ts";

const MAX_REPOS = 100;
const MIN_EVERY_MS = 10_000;
const MAX_EVERY_MS = 24 * 60 * 60_000;
/**
 * The maximum length of a repository's name. The name of each of its secrets consists of the
 * repository's name, a suffix and possibly a version number, and must fit in 64 characters.
 */
const MAX_NAME = 45;
const MAX_SENTENCE = 1_000;
const MAX_LINES = 30;
const MAX_LINE = 200;
/** Names that `git check-ref-format` accepts, except those that git would read as options. */
const BRANCH = /^(?![-/.])(?!.*(\.\.|\/\/|@\{|[\s~^:?*[\\]|\.lock$|[/.]$))[^\p{Cc}]{1,200}$/u;
const PATH = /^(?![-/])(?!(.*\/)?\.\.(\/|$))[^\p{Cc}]{1,500}$/u;
const SERVER = /^https?:\/\/[\w[][^\s@?#\p{Cc}]{0,500}$/u;
const KINDS = Object.keys(REPO_SECRETS) as RepoSecret[];

/** @throws FleetError conflict, invalid, unavailable */
export function createRepo(
  { tx, newId }: ControlContext,
  { spec, secrets }: ControlArgs<"repo.create">,
): { id: string } {
  check(spec, secrets);
  const { Name } = spec;
  if (tx.byName("repo", Name)) throw new FleetError("conflict", `repo ${Name} already exists`);
  if (tx.count("repo") >= MAX_REPOS) {
    throw new FleetError("conflict", `the cluster has ${MAX_REPOS} repositories already`);
  }
  for (const kind of KINDS) {
    const Data = secrets[kind];
    if (Data === undefined) continue;
    checkData("secret", Data);
    const name = repoSecretName(Name, kind);
    if (tx.byName("secret", name)) {
      throw new FleetError("conflict", `secret ${name} already exists: remove it first`);
    }
    tx.create("secret", { ID: newId(), Spec: { Name: name, Labels: {}, Data } });
  }
  const id = newId();
  tx.create("repo", { ID: id, Spec: spec, Stacks: [], Wish: { ID: newId() } });
  return { id };
}

/** @throws FleetError not-found, invalid, unavailable */
export function updateRepo(
  context: ControlContext,
  { id, change, secrets }: ControlArgs<"repo.update">,
): null {
  const { tx, newId } = context;
  const repo = find(tx, "repo", id);
  const replaced = change.Branch === undefined && !change.Tag ? {} : { Branch: "", Tag: "" };
  const Spec = Object.fromEntries(
    Object.entries({ ...repo.Spec, ...replaced, ...change }).filter(([, value]) =>
      value !== "" && value !== false
    ),
  ) as RepoSpec;
  const all: { [S in RepoSecret]?: string } = {};
  for (const kind of KINDS) {
    const Name = repoSecretName(Spec.Name, kind);
    const [old, data] = [tx.byName("secret", Name), secrets[kind]];
    if (old) all[kind] = old.Spec.Data ?? "";
    if (data === undefined) continue;
    checkData("secret", data);
    all[kind] = data;
    if (old) {
      rotateFileObject(context, "secret", {
        id: old.ID,
        version: old.Version.Index,
        data,
        except: [],
      });
    } else tx.create("secret", { ID: newId(), Spec: { Name, Labels: {}, Data: data } });
  }
  check(Spec, all);
  const Stacks = secrets.AgeKey === undefined ? repo.Stacks : repo.Stacks.map(dueIfFailed);
  tx.update("repo", { ...repo, Spec, Stacks, Wish: { ...repo.Wish, ID: newId() } });
  return null;
}

/** The leader deploys a failed stack again if it has no commit. */
function dueIfFailed(stack: RepoStack): RepoStack {
  const { Commit: _, ...due } = stack;
  return stack.Problem !== undefined && stack.Folder !== undefined ? due : stack;
}

function check(spec: RepoSpec, secrets: ControlArgs<"repo.create">["secrets"]): void {
  const { Name, URL, Branch, Tag, Path, EveryMs, Report, ReportURL } = spec;
  checkName("repo", Name);
  const refuse = (sentence: string) => {
    throw new FleetError("invalid", sentence);
  };
  if (Name.length > MAX_NAME) refuse(`repo name "${Name}" is longer than ${MAX_NAME} characters`);
  checkRepoUrl(URL);
  if (Branch !== undefined && !BRANCH.test(Branch)) refuse(`"${Branch}" is not a branch name`);
  if (Tag !== undefined && !BRANCH.test(Tag.replace(/[*?]/g, "0"))) {
    refuse(`"${Tag}" is not a pattern of tags: write it like v*`);
  }
  if (Tag !== undefined && Branch !== undefined) {
    refuse("a repo follows a branch or tags: give --branch or --tag");
  }
  if (ReportURL !== undefined && !SERVER.test(ReportURL)) {
    refuse("--report-url must be like https://example.com/gitea, without a login");
  }
  if (Path !== undefined && !PATH.test(Path)) {
    refuse(`"${Path}" is not a folder in the repository: write it like stacks/production`);
  }
  if (EveryMs < MIN_EVERY_MS || EveryMs > MAX_EVERY_MS) {
    refuse("the time between two checks must be between 10 seconds and 24 hours");
  }
  const isSsh = isOverSsh(URL);
  // Refuse a URL with a user name, unless a token is given separately. People often put a token in
  // place of the user name, and all users of the cluster can read the URL.
  if (!isSsh && secrets.Token === undefined && /^https?:\/\/[^/]*@/.test(URL)) {
    refuse("the address has a login: leave out what is before the @, or add --token-file");
  }
  if (secrets.Key !== undefined && !isSsh) refuse("a key opens only addresses like git@HOST:PATH");
  if (secrets.Key === undefined && isSsh) {
    refuse("an address over SSH needs a key that may read the repository: --key-file");
  }
  if (Report !== undefined && secrets.Token === undefined) {
    refuse("only a token may write the status of commits: --token-file");
  }
}

export function removeRepo({ tx }: ControlContext, { id }: ControlArgs<"repo.remove">): null {
  const { Spec } = find(tx, "repo", id);
  for (const kind of KINDS) {
    const secret = tx.byName("secret", repoSecretName(Spec.Name, kind));
    if (secret) tx.remove("secret", secret.ID);
  }
  tx.remove("repo", id);
  return null;
}

export function lookAtRepo(
  { tx, newId }: ControlContext,
  { id, all = false, approved, stacks }: ControlArgs<"repo.look">,
): { wish: string } {
  const repo = find(tx, "repo", id);
  if (repo.Spec.Paused && (all || approved !== undefined)) {
    const { Name } = repo.Spec;
    throw new FleetError("conflict", `repo ${Name} is paused: fleet repo resume ${Name}`);
  }
  // If a request is already pending, keep its `All` flag. Otherwise a request from a webhook, which
  // never sets `All`, would clear the flag.
  const Wish = { ...repo.Wish, ID: newId(), ...(all ? { All: true } : {}) };
  const Stacks = approved === undefined ? repo.Stacks : agreed(repo, approved, stacks);
  tx.update("repo", { ...repo, Stacks, Wish });
  return { wish: Wish.ID };
}

/** @throws FleetError conflict if the pending changes differ from the approved ones */
function agreed(
  { Stacks }: Repo,
  Approved: string,
  names: readonly string[] | undefined,
): readonly RepoStack[] {
  return Stacks.map((stack) => {
    if (!stack.Waiting || names?.includes(stack.Name) === false) return stack;
    if (stack.Planned === Approved) return { ...stack, Approved };
    throw new FleetError(
      "conflict",
      `the changes of ${stack.Name} in commit ${
        shortCommit(Approved)
      } are not those that wait now: look at them again`,
    );
  });
}

export function recordLook(
  { tx, nowMs }: ControlContext,
  { id, state, problem, stacks = [], gone = [], done }: ControlArgs<"repo.looked">,
): null {
  const repo = tx.get("repo", id);
  if (!repo) return null;
  const { Problem: _, Wish, Tries, ReportProblem, ...rest } = { ...repo, ...state };
  const names = new Set([...gone, ...stacks.map(({ Name }) => Name)]);
  const known = [...repo.Stacks.filter(({ Name }) => !names.has(Name)), ...stacks.map(cut)];
  const [here, left] = [true, false].map((isHere) =>
    known.filter(({ Folder }) => (Folder !== undefined) === isHere)
  );
  // The leader refuses a repository with more than `MAX_STACKS` stacks, so all current stacks
  // (`here`) fit. Truncation can only drop stacks that were deleted from the repository (`left`).
  const Stacks = [...here!, ...left!].slice(0, MAX_STACKS)
    .sort((a, b) => a.Name < b.Name ? -1 : 1);
  const next: Repo = {
    ...rest,
    ...(Tries ? { Tries } : {}),
    ...(ReportProblem ? { ReportProblem: sentence(ReportProblem) } : {}),
    LookedAt: timeText(nowMs),
    ...(problem === undefined ? {} : { Problem: sentence(problem) }),
    Stacks,
    ...(Wish && Wish.ID !== done ? { Wish } : {}),
  };
  tx.update("repo", next);
  return null;
}

function cut(stack: RepoStack): RepoStack {
  const { Problem, Waiting, Changed, ...rest } = stack;
  const lines = (all: readonly string[]) => {
    const kept = all.slice(0, MAX_LINES).map((line) => sentence(line).slice(0, MAX_LINE));
    return kept.length === all.length ? kept : [...kept, `and ${all.length - kept.length} more`];
  };
  return {
    ...rest,
    ...(Problem === undefined ? {} : { Problem: sentence(Problem) }),
    ...(Waiting ? { Waiting: lines(Waiting) } : {}),
    ...(Changed ? { Changed: lines(Changed) } : {}),
  };
}

const sentence = (text: string) => printableSentence(text).slice(0, MAX_SENTENCE);
