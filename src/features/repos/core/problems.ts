import { type Repo, type RepoTrouble, repoTroubles } from "../repo.model.ts";
import { shellWord } from "@/src/base/shell_words.ts";
import { timeMs } from "@/src/model/meta.ts";
import type { View } from "@/src/model/view.ts";
import type { Figure } from "@/src/model/metrics/figure.ts";
import { action, type Check, fine, type Problem } from "@/src/model/problem.ts";
import { failedServices } from "@/src/features/stacks/versions/model/rollback_parts.ts";

export function problems(view: View, nowMs: number): Check[] {
  const all = [...view.all("repo")];
  const found = all.flatMap((repo) =>
    repoTroubles(repo, nowMs).map((trouble) => problemOf(view, repo.Spec.Name, trouble))
  );
  found.push(...all.filter(({ Spec }) => Spec.Paused).map(({ Spec }) => paused(Spec.Name)));
  found.push(...all.filter(({ Spec }) => !Spec.Paused).flatMap(changedByHand));
  if (found.length > 0 || all.length === 0) return found;
  return [fine("cluster", `stacks from Git are up to date (${all.length} repositories)`)];
}

function changedByHand({ Spec, Stacks }: Repo): Problem[] {
  return Stacks.filter(({ Changed }) => Changed).map(({ Name }) => ({
    Kind: "repo-changed",
    Severity: "notice",
    Subject: `stack ${Name} of repo ${Spec.Name}`,
    Sentence: "it differs from its files, probably after a change by hand",
    WayOut: `commit the change, or undo it: fleet repo sync ${shellWord(Spec.Name)}`,
  }));
}

function paused(name: string): Problem {
  return {
    Kind: "repo-paused",
    Severity: "notice",
    Subject: `repo ${name}`,
    Sentence: "it is paused: no commit is deployed",
    WayOut: `fleet repo resume ${shellWord(name)}`,
  };
}

function problemOf(
  view: View,
  name: string,
  { stack, text, waits, unreported }: RepoTrouble,
): Problem {
  if (unreported) {
    return {
      Kind: "repo-status",
      Title: "A Git server does not get the status of commits",
      Severity: "warning",
      Subject: `repo ${name}`,
      Sentence: text,
      WayOut: `mend the server, or change the setting with fleet repo update ${shellWord(name)}`,
      Page: "#/stacks",
    };
  }
  const [Kind, Title] = waits
    ? ["repo-approval", "Changes in Git wait for approval"]
    : stack
    ? ["repo-stack", "An app from Git is not in step"]
    : ["repo-unread", "A Git repository is not followed"];
  const verb = waits ? "approve" : "sync";
  return {
    Kind,
    Title,
    Severity: "warning",
    Subject: stack ? `stack ${stack} of repo ${name}` : `repo ${name}`,
    Sentence: text,
    ...(stack && !waits ? { Services: failedServices(view, stack) } : {}),
    Cause: waits ? `repo ${name} has a new commit` : text,
    WayOut: `${waits ? "" : "after fixing it: "}fleet repo ${verb} ${shellWord(name)}`,
    Page: stack ? `#/stack/${stack}` : "#/stacks",
    Actions: [action(waits ? "Approve…" : "Try again…", `#/stacks/${verb}/${name}`)],
  };
}

export const figures: readonly Figure[] = [{
  name: "repo_troubles",
  help: "Number of problems with a Git repository and its stacks",
  label: "repo",
  values: (view, nowMs) =>
    [...view.all("repo")].map((repo) => [repo.Spec.Name, repoTroubles(repo, nowMs).length]),
}, {
  name: "repo_look_timestamp_seconds",
  help: "Time of the last check of a Git repository",
  label: "repo",
  values: (view) =>
    [...view.all("repo")].map((
      repo,
    ) => [repo.Spec.Name, timeMs(repo.LookedAt) / 1000 || undefined]),
}];
